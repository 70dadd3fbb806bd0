package shoal.engine.arch;

import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** DeepSeek V2, V3 and R1, Kimi K2, GLM-4.7-Flash and Mistral Small 4: {@link LatentAttention} and experts. */
record DeepSeek2Architecture(String name) implements Architecture {
    /** The first files of GLM-4.7-Flash do not say that it routes by sigmoid. */
    private static final int VOCABULARY_OF_GLM = 154_880;

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config).draftBlock(keys);
        for (int layer = 0; layer < layout.blocks(); layer++) {
            LatentAttention.keep(layout, config, keys, layer);
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var attention = new LatentAttention(stage, contextLength);
        Routing.Score score = config.vocabulary() == VOCABULARY_OF_GLM ? Routing.Score.SIGMOID : Routing.Score.SOFTMAX;
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            attention.attend(layer);
            layer.addDelta();
            layer.norm("ffn_norm");
            Experts.afterDenseLayers(layer, score, false);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
