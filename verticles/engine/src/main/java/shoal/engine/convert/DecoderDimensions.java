package shoal.engine.convert;

import java.util.BitSet;
import java.util.List;
import shoal.codec.base.LayerRange;
import shoal.engine.model.ModelConfig;

/** The sizes that the config.json of every decoder has. */
record DecoderDimensions(
        int layers, int hidden, int heads, int kvHeads, int headSize, int feedForward, int vocabulary, double epsilon) {
    static DecoderDimensions read(JsonValue text, JsonValue feedForward) {
        int layers = text.get("num_hidden_layers").integer(1, LayerRange.MAX_LAYERS);
        int hidden = text.get("hidden_size").integer(1, ModelConfig.MAX_HIDDEN);
        int heads = text.get("num_attention_heads").integer(1, ModelConfig.MAX_HEADS);
        int kvHeads = text.get("num_key_value_heads").integer(1, heads, heads);
        if (heads % kvHeads != 0) {
            throw text.get("num_key_value_heads").invalid("a divisor of num_attention_heads (" + heads + ")");
        }
        return new DecoderDimensions(
                layers,
                hidden,
                heads,
                kvHeads,
                text.get("head_dim").integer(2, ModelConfig.MAX_HIDDEN / heads, hidden / heads),
                feedForward.integer(1, ModelConfig.MAX_FEED_FORWARD),
                text.get("vocab_size").integer(1, HfConfigConverter.MAX_VOCABULARY),
                text.get("rms_norm_eps").positive(1e-6));
    }

    void writeTo(GgufArchitectureMetadata keys, int contextLength) {
        keys.putInt("block_count", layers);
        keys.putInt("context_length", contextLength);
        keys.putInt("embedding_length", hidden);
        keys.putInt("feed_forward_length", feedForward);
        keys.putInt("vocab_size", vocabulary);
        keys.putInt("attention.head_count", heads);
        keys.putInt("attention.head_count_kv", kvHeads);
        keys.putInt("attention.key_length", headSize);
        keys.putInt("attention.value_length", headSize);
        keys.putFloat("attention.layer_norm_rms_epsilon", epsilon);
    }

    /**
     * Distinguishes the layers of a type from those with full attention.
     *
     * @param period the last of every so many layers has full attention, unless the file lists the types
     */
    BitSet layersOfType(JsonValue text, String type, int period) {
        List<JsonValue> listed = text.get("layer_types").elements();
        if (!listed.isEmpty() && listed.size() != layers) {
            throw text.get("layer_types").invalid("one entry for each of " + layers + " layers");
        }
        var found = new BitSet();
        for (int layer = 0; layer < layers; layer++) {
            if (listed.isEmpty()
                    ? (layer + 1) % period != 0
                    : listed.get(layer).text().equals(type)) {
                found.set(layer);
            } else if (!listed.isEmpty() && !listed.get(layer).text().equals("full_attention")) {
                throw listed.get(layer).unsupported(type + " and full_attention");
            }
        }
        return found;
    }

    void claimFeedForward(HfTensorMapper tensors, String to, String suffix, String from, int width) {
        tensors.claimWeight(to + "ffn_gate" + suffix, from + "gate_proj", width, hidden);
        tensors.claimWeight(to + "ffn_up" + suffix, from + "up_proj", width, hidden);
        tensors.claimWeight(to + "ffn_down" + suffix, from + "down_proj", hidden, width);
    }
}
