package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.Weights;

/** GLM 4 0414 and Z1, and the text of GLM 4V: a norm before and after each block, and rope on half a head. */
final class Glm4Architecture implements Architecture {
    @Override
    public String name() {
        return "glm4";
    }

    @Override
    public boolean overflowsHalfSums() {
        return true;
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        // The converter reorders the rows of the models that see pictures.
        RopeTable.Pairing pairing =
                stage.metadata.has("rope.dimension_sections") ? RopeTable.Pairing.HALVES : RopeTable.Pairing.NEIGHBOURS;
        RopeTable rope = Ropes.scaled(config, weights, contextLength, pairing);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            layer.rope(rope);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.normDelta("post_attention_norm");
            layer.addDelta();
            layer.norm("ffn_norm");
            layer.gatedFused(Op.Gating.SILU);
            layer.normDelta("post_ffw_norm");
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
