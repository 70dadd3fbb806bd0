package shoal.engine.arch;

import java.util.List;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.codec.base.MalformedException;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/** Kimi Delta Attention (Kimi Linear report, section 3): Gated DeltaNet in which each value of a key has a decay of its own. */
record DeltaAttention(int heads, int size, int taps) {
    private static final String CONVOLUTION = "ssm_conv1d_";
    private static final String STATE = "state";
    private static final String LEAST_DECAY = "kda.gate_lower_bound";

    /** Of the L2 norms. No key gives it. */
    private static final float EPSILON = 1e-6f;

    static DeltaAttention read(ModelConfig config, MetadataKeys keys) {
        return new DeltaAttention(
                config.heads(),
                keys.bounded("kda.head_dim", null, 1, ModelConfig.MAX_HIDDEN / config.heads()),
                keys.bounded("ssm.conv_kernel", null, 2, RecurrentBlock.MAX_TAPS));
    }

    void keep(ModelLayout.Builder layout, int layer) {
        for (String each : List.of("q", "k", "v")) {
            layout.keep(CONVOLUTION + each, CachePart.state(layer, (taps - 1L) * heads * size));
        }
        layout.keep(STATE, CachePart.state(layer, (long) heads * size * size));
    }

    /** delta = the block's result. */
    void attend(Layer layer) {
        Slot queries = withLength(layer, convolved(layer, "q"), 1 / Math.sqrt(size));
        Slot keys = withLength(layer, convolved(layer, "k"), 1);
        Slot values = convolved(layer, "v");
        Slot decays = decays(layer);
        Slot strengths = layer.apply(layer.linear("ssm_beta", layer.input(), heads), RowOp.Function.SIGMOID);
        Slot out = layer.slot("attended", heads * size);
        layer.add(new CacheOp.Recurrence(
                layer.part(STATE), queries, keys, values, decays, strengths, size, false, true, out));
        layer.normRuns("ssm_norm", out, size);
        layer.multiply(out, layer.apply(lowRank(layer, "ssm_g"), RowOp.Function.SIGMOID));
        layer.linear("attn_output", out, layer.delta);
    }

    private Slot convolved(Layer layer, String which) {
        Slot projected = layer.linear("attn_" + which, layer.input(), heads * size);
        return layer.apply(layer.convolve(CONVOLUTION + which, projected, 1), RowOp.Function.SILU);
    }

    private Slot withLength(Layer layer, Slot values, double length) {
        return RecurrentBlock.withLength(layer, values, size, length, EPSILON);
    }

    private Slot lowRank(Layer layer, String name) {
        return layer.linear(name + "_b", layer.linear(name + "_a", layer.input(), size), heads * size);
    }

    /** The file has each head's rate with a minus sign. */
    private Slot decays(Layer layer) {
        Slot steps = lowRank(layer, "ssm_f");
        layer.add(new RowOp.Affine(steps, null, layer.weights.vector(layer.tensor("ssm_dt.bias"), steps.width())));
        var byRates = new RowOp.Affine(steps, layer.weights.table(layer.tensor("ssm_a"), 1, heads, false), null);
        MetadataKeys keys = layer.metadata;
        if (keys.has(LEAST_DECAY)) {
            float least = keys.header().requiredFloat(keys.name(LEAST_DECAY));
            if (!(least < 0 && Float.isFinite(least))) {
                throw new MalformedException(
                        keys.name(LEAST_DECAY) + " is " + least + ", allowed are negative numbers");
            }
            layer.add(byRates);
            layer.apply(layer.scale(steps, -1), RowOp.Function.SIGMOID, least, 0);
        } else {
            layer.apply(steps, RowOp.Function.SOFTPLUS);
            layer.add(byRates);
        }
        return layer.apply(steps, RowOp.Function.EXP);
    }
}
