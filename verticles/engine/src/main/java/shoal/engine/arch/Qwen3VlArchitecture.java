package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Qwen3-VL: Qwen 3, dense or with experts, with three positions for each token of a picture. */
record Qwen3VlArchitecture(String name) implements Architecture {
    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return QwenPositions.layout(config, keys).attentionEverywhere().build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        var positions = QwenPositions.of(stage, contextLength);
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.normHeads();
            positions.rotate(layer);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("ffn_norm");
            if (config.experts() == 0) {
                layer.gated(Op.Gating.SILU);
            } else {
                Experts.bySoftmax(layer, Op.Gating.SILU, true);
            }
            layer.addDelta();
            positions.addDeepstack(layer);
        }
        stage.head();
        return stage.build();
    }
}
