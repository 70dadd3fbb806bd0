package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** Qwen 3 with experts, whose shares are made to add up to 1. */
final class Qwen3MoeArchitecture implements Architecture {
    @Override
    public String name() {
        return "qwen3moe";
    }

    @Override
    public ModelConfig config(Gguf header) {
        return ModelConfig.readWithSummedExperts(header);
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.normHeads();
            layer.rope(rope);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("ffn_norm");
            Experts.bySoftmax(layer, Op.Gating.SILU, true);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
