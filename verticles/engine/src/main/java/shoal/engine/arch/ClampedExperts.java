package shoal.engine.arch;

import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;

/** Feed-forward blocks whose gate is bounded from above, and whose other factor is bounded on both sides. */
final class ClampedExperts {
    private static final String LIMIT = "swiglu_clamp_exp";
    private static final String DENSE_LIMIT = "swiglu_clamp_shexp";

    private ClampedExperts() {}

    /** delta = the routed experts and the shared one. */
    static void run(Layer layer, Routing rule) {
        Slot choices = Experts.route(layer, layer.input(), rule);
        float bound = limit(layer, LIMIT);
        ExpertLimit limit = Float.isFinite(bound) ? new ExpertLimit.Clamp(bound) : ExpertLimit.NONE;
        Experts.run(layer, layer.input(), choices, Op.Gating.SILU, limit, layer.delta);
        int shared = Experts.sharedWidth(layer);
        if (shared > 0) {
            layer.addTo(layer.delta, dense(layer, "_shexp", shared, layer.slot("shared out", layer.config.hidden())));
        }
    }

    /** As {@link Layer#gated}. */
    static Slot dense(Layer layer, String suffix, int width, Slot out) {
        float limit = limit(layer, layer.metadata.has(DENSE_LIMIT) ? DENSE_LIMIT : LIMIT);
        Slot gate = layer.linear("ffn_gate" + suffix, layer.input(), width);
        Slot up = layer.linear("ffn_up" + suffix, layer.input(), width);
        layer.gate(
                layer.apply(gate, RowOp.Function.CLAMP, Float.NEGATIVE_INFINITY, limit),
                layer.apply(up, RowOp.Function.CLAMP, -limit, limit),
                Op.Gating.SILU);
        return layer.linear("ffn_down" + suffix, gate, out);
    }

    private static float limit(Layer layer, String key) {
        return layer.metadata.positiveOfLayer(key, layer.index(), Float.POSITIVE_INFINITY);
    }
}
