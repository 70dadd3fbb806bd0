package shoal.engine.arch;

import shoal.bridge.kernel.ExpertLimit;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Routing;
import shoal.bridge.kernel.RowOp;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.TensorPlaces;
import shoal.engine.model.Architecture;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.PictureRow;
import shoal.engine.model.Weights;

/** Gemma 4: dense, with experts beside a dense block (26B-A4B), or with an embedding for each layer (E2B, E4B). */
final class Gemma4Architecture implements Architecture {
    private static final String AHEAD = "tokens seen ahead";

    @Override
    public String name() {
        return "gemma4";
    }

    @Override
    public ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        var layout = new ModelLayout.Builder(config);
        boolean drafts = TensorPlaces.hasDraftFile(keys.header());
        if (drafts) {
            layout.draftBlock();
        }
        GemmaAttention.keep(layout, config, keys, owners(config, keys));
        if (drafts) {
            new GemmaAssistant(layout.build(), keys, owners(config, keys)).keep(layout);
        }
        return PerLayerEmbedding.read(keys)
                .carry(layout, config)
                .pictures(1)
                .carry(new ModelLayout.Carried(AHEAD, 1, 0, config.layers() - 1, true))
                .build();
    }

    /** How many first layers have keys and values of their own. */
    private static int owners(ModelConfig config, MetadataKeys keys) {
        return config.layers() - keys.bounded("attention.shared_kv_layers", 0, 0, config.layers());
    }

    @Override
    public StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength) {
        var stage = new StageBlocks(config, range, weights, StageBlocks.Norm.RMS);
        int owners = owners(config, stage.metadata);
        GemmaAssistant assistant = stage.layout.hasDraftBlock() && stage.isLast()
                ? new GemmaAssistant(stage.layout, stage.metadata, owners)
                : null;
        if (assistant != null && stage.isDraftBlock()) {
            return assistant.program(stage, new GemmaAttention(stage, contextLength, null));
        }
        stage.embed((float) Math.sqrt(config.hidden()));
        var perLayer = PerLayerEmbedding.read(stage.metadata);
        perLayer.embed(stage, stage.x);
        var attention = new GemmaAttention(stage, contextLength, stage.ofPictures(AHEAD, PictureRow.AHEAD, 1));
        for (Layer layer : stage.layers()) {
            layer.norm("attn_norm");
            attention.attend(layer);
            if (assistant != null && layer.index() == Math.max(range.first(), owners - 1)) {
                assistant.takeKeysAndValues(stage, attention);
            }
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
        Experts.run(layer, layer.normed("pre_ffw_norm_2", layer.x), choices, Op.Gating.GELU, ExpertLimit.NONE, routed);
        layer.normDelta("post_ffw_norm_1");
        layer.addTo(layer.delta, layer.normRuns("post_ffw_norm_2", routed, hidden));
    }
}
