package shoal.engine.arch;

import shoal.bridge.kernel.RopeTable;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/**
 * DeepSeek V3.2 and GLM 5 to 5.2: DeepSeek V3, whose attention sees only what an {@link Indexer} has chosen.
 *
 * @param indexPairing how rope pairs the values of the indexer
 */
record DeepSeek32Architecture(String name, RopeTable.Pairing indexPairing) implements Architecture {
    /** The first files of GLM 5.2 do not say which layers choose. Only this context length tells them from those of GLM 5.1. */
    private static final int CONTEXT_OF_GLM_52 = 1 << 20;

    private Indexer indexer(ModelConfig config, MetadataKeys keys) {
        boolean shares = name.equals("glm-dsa") && config.contextLength() >= CONTEXT_OF_GLM_52;
        return Indexer.read(keys, layer -> !shares || layer < 2 || layer % 4 == 2);
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config).draftBlock(keys);
        Indexer indexer = indexer(config, keys);
        for (int layer = 0; layer < layout.blocks(); layer++) {
            LatentAttention.keep(layout, config, keys, layer);
            if (layer < config.layers()) {
                indexer.keep(layout, layer);
            }
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var attention = new LatentAttention(stage, contextLength);
        Indexer indexer = indexer(config, stage.metadata);
        var rope = new RopeTable(attention.rope.frequencies(), attention.rope.magnitude(), indexPairing);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            attention.attend(layer, latent -> indexer.choose(layer, latent, rope));
            layer.addDelta();
            layer.norm("ffn_norm");
            Experts.afterDenseLayers(layer, Routing.Score.SIGMOID, false);
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }
}
