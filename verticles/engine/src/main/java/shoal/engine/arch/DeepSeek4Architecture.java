package shoal.engine.arch;

import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** DeepSeek V4: four residual streams with {@link HyperConnections}, around {@link CompressedAttention} and experts. */
final class DeepSeek4Architecture implements Architecture {
    @Override
    public String name() {
        return "deepseek4";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config)
                .streams(HyperConnections.streams(keys))
                .idsUpTo(Experts.hashLayers(keys) - 1);
        for (int layer = 0; layer < config.layers(); layer++) {
            CompressedAttention.keep(layout, config, keys, layer);
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var attention = new CompressedAttention(stage, contextLength);
        stage.embed();
        for (Layer layer : stage.layers()) {
            HyperConnections.connect(layer, "attn", attention::attend);
            HyperConnections.connect(layer, "ffn", DeepSeek4Architecture::experts);
        }
        stage.head((head, x) -> head.normed("output_norm", HyperConnections.join(head, "output_hc", x)));
        return stage.build();
    }

    private static void experts(Layer layer) {
        // This bias routes the tokens of pictures only.
        layer.weights.ignore(layer.tensor("exp_probs_b_vl.bias"));
        ClampedExperts.run(layer, Experts.rule(layer, Routing.Score.ROOT_OF_SOFTPLUS, true));
    }
}
