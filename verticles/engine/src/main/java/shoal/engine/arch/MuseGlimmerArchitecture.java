package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Muse Glimmer: gated attention, with a window and rope in three of four layers, and neither in the fourth. */
final class MuseGlimmerArchitecture implements Architecture {
    private static final int PERIOD = 4;

    /** Of the norms behind the branches. No key gives it. */
    private static final float BRANCH_EPSILON = 1e-8f;

    @Override
    public String name() {
        return "muse-glimmer";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return LayerKinds.withWindows(config, keys, keys.size("attention.sliding_window"), PERIOD);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        MetadataKeys keys = stage.metadata;
        RopeTable rope = Ropes.plain(
                config, keys.positive("rope.freq_base_swa", config.ropeBase()), RopeTable.Pairing.NEIGHBOURS);
        stage.embed();
        if (stage.isFirst()) {
            stage.normRuns(stage.x, config.hidden());
        }
        for (Layer layer : stage.layers()) {
            int window = layer.useOwnHeads().window();
            layer.norm("attn_norm");
            layer.project();
            Slot gate =
                    layer.linear("attn_gate", layer.input(), layer.attended().width());
            layer.normHeads();
            if (window > 0) {
                layer.rope(rope);
            }
            layer.store();
            layer.add(layer.attention(new Op.Scores(StageBlocks.usualScale(config), window, 0, null)));
            layer.multiply(layer.attended(), layer.apply(gate, RowOp.Function.SIGMOID));
            layer.linear("attn_output", layer.attended(), layer.delta);
            addNormed(layer, "post_attention_norm");
            layer.norm("ffn_norm");
            layer.gated(Op.Gating.SILU);
            addNormed(layer, "post_ffw_norm");
        }
        stage.head();
        stage.scaleLogits(keys.positive("logit_scale", null));
        stage.capLogits(keys.positiveUnlessZero("final_logit_softcapping", 0));
        return stage.build();
    }

    private static void addNormed(Layer layer, String norm) {
        layer.add(new Op.RmsNormRuns(layer.delta, layer.vector(norm, layer.delta.width()), BRANCH_EPSILON));
        layer.addDelta();
    }
}
