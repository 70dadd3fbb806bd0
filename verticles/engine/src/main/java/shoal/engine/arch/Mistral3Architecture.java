package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** Ministral 3 and Devstral 2: Llama with an attention temperature in place of YaRN's extra length. */
final class Mistral3Architecture implements Architecture {
    @Override
    public String name() {
        return "mistral3";
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        double slope = 0.1 * stage.metadata.positiveUnlessZero("rope.scaling.yarn_log_multiplier", 0);
        RopeTable rope = Ropes.shortened(
                Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.NEIGHBOURS),
                Ropes.yarnLength(stage.metadata, slope));
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.rope(rope);
            layer.temper(layer.queries(), "rope.scaling.original_context_length");
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("ffn_norm");
            if (config.experts() == 0) {
                layer.gated(Op.Gating.SILU);
            } else {
                Experts.bySoftmax(layer, Op.Gating.SILU, true);
            }
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
