package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** GLM 4.5 to 4.7: rope on half a head, and DeepSeek's experts. The Air models have no norms of queries and keys. */
final class Glm4MoeArchitecture implements Architecture {
    @Override
    public String name() {
        return "glm4moe";
    }

    @Override
    public boolean overflowsHalfSums() {
        return true;
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        return new ModelLayout.Builder(config)
                .draftBlock(keys)
                .attentionEverywhere()
                .build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        RopeTable rope = Ropes.scaled(config, weights, contextLength, RopeTable.Pairing.HALVES);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            layer.project();
            if (weights.isExpected(layer.tensor("attn_q_norm.weight"))) {
                layer.normHeads();
            }
            layer.rope(rope);
            layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            layer.addDelta();
            layer.norm("post_attention_norm");
            Experts.afterDenseLayers(layer, Routing.Score.SIGMOID, false);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
