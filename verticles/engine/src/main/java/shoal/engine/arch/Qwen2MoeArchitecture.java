package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/**
 * Qwen 1.5 and 2 with experts: shares as the softmax over all has them, and one more expert that every token goes
 * through.
 */
final class Qwen2MoeArchitecture implements Architecture {
    @Override
    public String name() {
        return "qwen2moe";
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
            layer.rope(rope);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("ffn_norm");
            Experts.bySoftmax(layer, Op.Gating.SILU, false);
            Experts.addGatedShared(layer);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
