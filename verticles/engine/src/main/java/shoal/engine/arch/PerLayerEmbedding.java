package shoal.engine.arch;

import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.Slot;
import shoal.engine.model.MetadataKeys;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/**
 * The small vector that Gemma's E2B and E4B give each layer. The first stage computes all of them, and they travel with the token,
 * because their table is nearly half of the model.
 *
 * @param size 0 for a model without them
 */
record PerLayerEmbedding(int size) {
    private static final String NAME = "input of layer ";

    static PerLayerEmbedding read(MetadataKeys keys) {
        return new PerLayerEmbedding(keys.bounded("embedding_length_per_layer_input", 0, 0, 65_536));
    }

    ModelLayout.Builder carry(ModelLayout.Builder layout, ModelConfig config) {
        for (int layer = 0; size > 0 && layer < config.layers(); layer++) {
            layout.carry(new ModelLayout.Carried(NAME + layer, size, 0, layer, false));
        }
        return layout;
    }

    void embed(StageBlocks stage, Slot embedded) {
        if (size == 0 || !stage.isFirst()) {
            return;
        }
        ModelConfig config = stage.config;
        Slot all = stage.slot("per_layer_token_embd", size * config.layers());
        stage.add(new Op.Embed(
                stage.weights.embeddings("per_layer_token_embd.weight", config.vocabulary(), all.width()), all));
        Slot projected = stage.scale(
                stage.linear("per_layer_model_proj", embedded, all.width()), 1 / Math.sqrt(config.hidden()));
        stage.addTo(stage.scale(all, Math.sqrt(size)), stage.normRuns("per_layer_proj_norm", projected, size));
        stage.scale(all, Math.sqrt(0.5));
        for (int layer = 0; layer < config.layers(); layer++) {
            stage.columns(NAME + layer, all, layer * size, size);
        }
    }

    /** delta = what the layer's vector adds, gated by a state. */
    void project(Layer layer, Slot state) {
        layer.linear(
                "proj",
                layer.gate(
                        layer.linear("inp_gate", state, size), layer.slot(NAME + layer.index(), size), Op.Gating.GELU),
                layer.delta);
        layer.normDelta("post_norm");
    }
}
