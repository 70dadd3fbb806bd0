package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** ERNIE 4.5: Llama's layers, or with routed and shared experts in every so many of the later ones. */
record Ernie45Architecture(String name) implements Architecture {

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.rope(rope);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("ffn_norm");
            if (config.experts() == 0
                    || (layer.index() + 1)
                                    % stage.metadata.bounded("interleave_moe_layer_step", 1, 1, LayerRange.MAX_LAYERS)
                            != 0) {
                layer.gated(Op.Gating.SILU);
            } else {
                Experts.afterDenseLayers(layer, Routing.Score.SOFTMAX, true);
            }
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
