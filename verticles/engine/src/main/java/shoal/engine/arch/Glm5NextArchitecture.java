package shoal.engine.arch;

import java.util.function.Consumer;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/**
 * GLM-5.3-Flash: {@link HyperConnections} around {@link DeltaAttention} in most layers, and around {@link LatentAttention} with an
 * {@link Indexer} in the others. Nothing has rope. The draft block has one residual stream.
 */
final class Glm5NextArchitecture implements Architecture {
    @Override
    public String name() {
        return "glm5-next";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config)
                .streams(HyperConnections.streams(keys))
                .draftBlock(keys);
        Indexer indexer = Indexer.read(keys, _ -> true);
        for (int layer = 0; layer < layout.blocks(); layer++) {
            if (isRecurrent(config, keys, layer)) {
                DeltaAttention.read(config, keys).keep(layout, layer);
                continue;
            }
            LatentAttention.keep(layout, config, keys, layer);
            if (layer < config.layers()) {
                indexer.keep(layout, layer);
            }
        }
        return layout.build();
    }

    private static boolean isRecurrent(ModelConfig config, MetadataKeys keys, int layer) {
        return layer < config.layers() && LayerKinds.kvHeads(config, keys, layer) == 0;
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var recurrent = DeltaAttention.read(config, stage.metadata);
        var attention = new LatentAttention(stage, contextLength);
        Indexer indexer = Indexer.read(stage.metadata, _ -> true);
        stage.embed();
        for (Layer layer : stage.layers()) {
            connect(layer, "attn", _ -> {
                if (isRecurrent(config, stage.metadata, layer.index())) {
                    recurrent.attend(layer);
                } else {
                    attention.attend(layer, latent -> indexer.choose(layer, latent, attention.rope));
                }
            });
            connect(layer, "ffn", Glm5NextArchitecture::feedForward);
        }
        if (stage.isDraftBlock()) {
            stage.head();
        } else {
            stage.head((head, x) -> head.normed("output_norm", head.meanOfStreams(x)));
        }
        return stage.build();
    }

    private static void connect(Layer layer, String kind, Consumer<Layer> block) {
        if (layer.stage.isDraftBlock()) {
            layer.norm(kind + "_norm");
            block.accept(layer);
            layer.addDelta();
        } else {
            HyperConnections.connect(layer, kind, block);
        }
    }

    private static void feedForward(Layer layer) {
        if (layer.index() < layer.metadata.bounded("leading_dense_block_count", 0, 0, LayerRange.MAX_LAYERS)) {
            ClampedExperts.dense(layer, "", layer.denseWidth(), layer.delta);
        } else {
            ClampedExperts.run(layer, Experts.rule(layer, Routing.Score.SIGMOID, false));
        }
    }
}
