package shoal.engine.arch;

import static shoal.engine.model.ModelLayout.Builder.ATTENTION;

import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.Weights;

/** Nemotron-H and Nemotron 3: a layer is Mamba-2, attention without rope, or a feed-forward block with squared ReLU. */
record NemotronHArchitecture(String name) implements Architecture {
    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config);
        var recurrent = RecurrentBlock.read(keys);
        for (int layer = 0; layer < config.layers(); layer++) {
            if (isFeedForward(keys, layer)) {
                continue;
            }
            int heads = LayerKinds.kvHeads(config, keys, layer);
            if (heads == 0) {
                recurrent.keep(layout, layer);
            } else {
                layout.keep(ATTENTION, CachePart.keysAndValues(layer, heads, config.headSize(), 0));
            }
        }
        return layout.build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        var recurrent = RecurrentBlock.read(stage.metadata);
        stage.embed();
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            if (isFeedForward(stage.metadata, layer.index())) {
                if (config.experts() == 0) {
                    feedForward(layer, "", layer.denseWidth(), layer.delta);
                } else {
                    experts(layer);
                }
            } else if (LayerKinds.kvHeads(config, stage.metadata, layer.index()) == 0) {
                recurrent.mamba(layer);
            } else {
                layer.useOwnHeads();
                layer.project();
                layer.attend(Op.Scores.scaled(StageBlocks.usualScale(config)));
            }
            layer.addDelta();
        }
        stage.head();
        return stage.build();
    }

    private static boolean isFeedForward(MetadataKeys keys, int layer) {
        return keys.ofLayer("feed_forward_length", layer, null, 0, ModelConfig.MAX_FEED_FORWARD) > 0;
    }

    private static Slot feedForward(Layer layer, String suffix, int width, Slot out) {
        return layer.linear(
                "ffn_down" + suffix,
                layer.apply(layer.linear("ffn_up" + suffix, layer.input(), width), RowOp.Function.SQUARED_RELU),
                out);
    }

    /** The larger models run their experts in a narrower, latent space. */
    private static void experts(Layer layer) {
        Slot choices = Experts.route(layer, layer.input(), Experts.rule(layer, Routing.Score.SIGMOID, false));
        int latent = layer.metadata.bounded("moe_latent_size", 0, 0, ModelConfig.MAX_HIDDEN);
        if (latent == 0) {
            Experts.run(layer, layer.input(), choices, null, ExpertLimit.NONE, layer.delta);
        } else {
            Slot narrow = layer.linear("ffn_latent_down", layer.input(), latent);
            layer.linear(
                    "ffn_latent_up",
                    Experts.run(layer, narrow, choices, null, ExpertLimit.NONE, layer.slot("latent", latent)),
                    layer.delta);
        }
        int width = layer.metadata.size("expert_shared_feed_forward_length");
        layer.addTo(layer.delta, feedForward(layer, "_shexp", width, layer.slot("shared out", layer.config.hidden())));
    }
}
