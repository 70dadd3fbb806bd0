package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** LFM3: LFM2's convolutions, attention with a gate for each head, and a norm after each block. */
final class Lfm3Architecture implements Architecture {
    @Override
    public String name() {
        return "lfm3";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return Lfm2Architecture.layout(config, keys, layer -> LayerKinds.hasWindow(keys, layer, 1));
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        boolean hasPostNorms = weights.isExpected("blk.0.post_ffw_norm.weight");
        RopeTable nearRope =
                Ropes.plain(config, stage.metadata.positive("rope.freq_base_swa", 10_000f), RopeTable.Pairing.HALVES);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            if (LayerKinds.kvHeads(config, stage.metadata, layer.index()) == 0) {
                Lfm2Architecture.convolve(layer);
            } else {
                int window = layer.useOwnHeads().window();
                layer.project();
                layer.normHeads();
                layer.rope(window > 0 ? nearRope : rope);
                layer.store();
                layer.add(layer.attention(new Op.Scores(StageBlocks.usualScale(config), window, 0, null)));
                if (layer.has("attn_gate")) {
                    layer.multiply(
                            layer.attended(),
                            layer.apply(
                                    layer.linear("attn_gate", layer.input(), config.heads()), RowOp.Function.SIGMOID));
                }
                layer.linear("attn_output", layer.attended(), layer.delta);
            }
            if (hasPostNorms) {
                layer.normDelta("post_attention_norm");
            }
            layer.addDelta();
            layer.norm("ffn_norm");
            layer.gated(Op.Gating.SILU);
            if (hasPostNorms) {
                layer.normDelta("post_ffw_norm");
            }
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
