package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** nomic-embed-text 1 and 1.5: BERT with RoPE in place of learned positions, and SwiGLU. */
final class NomicBertArchitecture implements Architecture {

    @Override
    public String name() {
        return "nomic-bert";
    }

    @Override
    public boolean isEncoder() {
        return true;
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.LAYER);
        stage.embedWithTypes(false);
        for (Layer layer : stage.layers()) {
            layer.project();
            layer.rope(rope);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDeltaAndNorm("attn_output_norm");
            layer.gated(Op.Gating.SILU);
            layer.addDeltaAndNorm("layer_output_norm");
        }
        stage.pool();
        return stage.build();
    }
}
