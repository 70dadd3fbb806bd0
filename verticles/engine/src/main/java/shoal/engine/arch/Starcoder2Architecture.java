package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** StarCoder2: LayerNorm and biases everywhere, a feed-forward layer without gate. */
final class Starcoder2Architecture implements Architecture {
    @Override
    public String name() {
        return "starcoder2";
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.LAYER);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.rope(rope);
            layer.attend(new Op.Scores(
                    StageBlocks.usualScale(config), weights.corrections().window(), 0, null));
            layer.addDelta();
            layer.norm("ffn_norm");
            layer.gelu(Op.Gelu::new);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
