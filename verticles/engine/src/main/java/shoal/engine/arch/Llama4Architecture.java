package shoal.engine.arch;

import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Llama 4: three layers attend within chunks, and the fourth to everything, without rope. A token's one expert is weighted at its input. */
final class Llama4Architecture implements Architecture {
    private static final int CHUNK = 8_192;

    /** Maverick does not norm queries and keys, and no key says so. */
    private static final int EXPERTS_OF_MAVERICK = 128;

    @Override
    public String name() {
        return "llama4";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        keys.bounded("expert_used_count", null, 1, 1);
        return LayerKinds.withWindows(config, keys, keys.bounded("attention.sliding_window", CHUNK, CHUNK, CHUNK), 4);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS);
        int step = stage.metadata.bounded("interleave_moe_layer_step", null, 1, LayerRange.MAX_LAYERS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            int chunk = layer.useOwnHeads().window();
            layer.requireRope(chunk > 0);
            layer.norm("attn_norm");
            layer.project();
            if (chunk == 0) {
                layer.add(new RowOp.ScaleByPosition(layer.queries(), 0.1f, CHUNK, 1));
            } else {
                layer.rope(rope);
            }
            if (chunk > 0 && config.experts() != EXPERTS_OF_MAVERICK) {
                layer.normRuns(layer.queries(), config.headSize());
                layer.normRuns(layer.keys(), config.headSize());
            }
            layer.store();
            layer.add(new CacheOp.AttendSpans(
                    layer.attention(new Op.Scores(StageBlocks.usualScale(config), chunk, 0, null)), null, chunk > 0));
            layer.linear("attn_output", layer.attended(), layer.delta);
            layer.addDelta();
            layer.norm("ffn_norm");
            if ((layer.index() + 1) % step == 0) {
                experts(layer);
            } else {
                layer.gated(Op.Gating.SILU);
            }
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }

    private static void experts(Layer layer) {
        Slot choice = Experts.route(layer, layer.input(), Routing.plain(Routing.Score.LOGIT, false));
        Slot weight = layer.apply(layer.columns("weight", choice, 1, 1), RowOp.Function.SIGMOID);
        // The expert stays, and the weight of its output becomes 1.
        layer.add(new RowOp.Affine(choice, new float[] {1, 0}, new float[] {0, 1}));
        Experts.run(
                layer,
                layer.multiply(layer.join("weighted", layer.input()), weight),
                choice,
                Op.Gating.SILU,
                ExpertLimit.NONE,
                layer.delta);
        Experts.addShared(layer, layer.config.feedForward());
    }
}
