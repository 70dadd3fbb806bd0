package shoal.bridge.model.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.model.Architecture;
import shoal.bridge.model.MetadataKeys;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.ModelLayout;
import shoal.bridge.model.PictureRow;
import shoal.bridge.model.Weights;
import shoal.codec.base.LayerRange;

/** Gemma 4: dense, with experts beside a dense block (26B-A4B), or with an embedding for each layer (E2B, E4B). */
final class Gemma4Architecture implements Architecture {
    private static final String AHEAD = "tokens seen ahead";

    @Override
    public String name() {
        return "gemma4";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        int shared = keys.bounded("attention.shared_kv_layers", 0, 0, config.layers());
        return PerLayerEmbedding.read(keys)
                .carry(GemmaAttention.layout(config, keys, config.layers() - shared))
                .pictures(1)
                .carry(new ModelLayout.Carried(AHEAD, 1, 0, config.layers() - 1, true))
                .build();
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        stage.embed((float) Math.sqrt(config.hidden()));
        var perLayer = PerLayerEmbedding.read(stage.metadata);
        perLayer.embed(stage, stage.x);
        var attention = new GemmaAttention(stage, contextLength, stage.ofPictures(AHEAD, PictureRow.AHEAD, 1));
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            attention.attend(layer);
            layer.addDelta();
            layer.norm("ffn_norm");
            layer.gated(Op.Gating.GELU);
            if (layer.has("ffn_gate_inp")) {
                addExperts(layer);
            }
            layer.normDelta("post_ffw_norm");
            layer.addDelta();
            if (perLayer.size() > 0) {
                perLayer.project(layer, layer.x);
                layer.addDelta();
            }
            if (layer.has("layer_output_scale")) {
                layer.add(new RowOp.Affine(layer.x, layer.vector("layer_output_scale", 1), null));
            }
        }
        stage.head();
        stage.capLogits(stage.metadata.positiveUnlessZero("final_logit_softcapping", 0f));
        return stage.build();
    }

    private static void addExperts(Layer layer) {
        int hidden = layer.config.hidden();
        Slot routed = layer.slot("routed", hidden);
        layer.add(new Op.RmsNorm(
                layer.x,
                layer.weights.vector(layer.tensor("ffn_gate_inp.scale"), hidden),
                layer.config.normEpsilon(),
                routed));
        Slot choices = Experts.route(
                layer, layer.scale(routed, 1 / Math.sqrt(hidden)), Experts.rule(layer, Routing.Score.SOFTMAX, true));
        Experts.run(layer, layer.normed("pre_ffw_norm_2", layer.x), choices, Op.Gating.GELU, Experts.NO_LIMIT, routed);
        layer.normDelta("post_ffw_norm_1");
        layer.addTo(layer.delta, layer.normRuns("post_ffw_norm_2", routed, hidden));
    }
}
