package shoal.engine.convert;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.IntPredicate;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.LayerRange;
import shoal.engine.model.ModelConfig;

/** The config.json of a {@link RenamedFamily}, and the GGUF keys that its row makes of it. */
final class RenamedSettings {
    private static final int MOST = ModelConfig.MAX_CONTEXT;

    final JsonValue root;
    final JsonValue text;
    final GgufArchitectureMetadata keys;
    final RopeConfig rope;
    final int layers;
    final int hidden;
    final int heads;
    final int kvHeads;
    final int headSize;

    /** The tensors that are made of settings. */
    final Map<String, List<Float>> vectors = new TreeMap<>();

    private String activation = "silu";
    private boolean hasOwnRope;
    private int tokens;

    RenamedSettings(RenamedFamily family, JsonValue root) {
        this.root = root;
        JsonValue given = root.get("text_config").or(root);
        int listed = given.get("layers_block_type").elements().size();
        text = given.withDefaults(Map.of(
                "num_hidden_layers",
                listed,
                "max_position_embeddings",
                given.get("n_positions").integer(1, MOST, 0)));
        HfConfigConverter.requireUnquantised(root);
        HfConfigConverter.requireUnquantised(text);
        keys = GgufArchitectureMetadata.ofModel(family.architecture());
        rope = new RopeConfig(text);
        layers = first("num_hidden_layers").integer(1, LayerRange.MAX_LAYERS);
        hidden = first("hidden_size", "n_embd").integer(1, ModelConfig.MAX_HIDDEN);
        heads = first("num_attention_heads", "n_head").integer(1, ModelConfig.MAX_HEADS);
        kvHeads = first("num_key_value_heads").integer(1, heads, heads);
        headSize = first("head_dim").integer(0, ModelConfig.MAX_HIDDEN, Math.max(1, hidden / heads));
        tokens = first("vocab_size").integer(1, HfConfigConverter.MAX_VOCABULARY);
        keys.putInt("block_count", layers);
        keys.putInt("context_length", rope.contextLength());
        keys.putInt("embedding_length", hidden);
        keys.putInt("vocab_size", tokens);
        keys.putInt("attention.head_count", heads);
        keys.putInt("attention.head_count_kv", kvHeads);
        headSizes(headSize, headSize);
        keys.putInt("rope.dimension_count", (int) (headSize * rope.share().positive(1)));
        if (first("intermediate_size").isPresent()) {
            count("feed_forward_length", "intermediate_size");
        }
        family.keys().accept(this);
        if (!keys.has("attention.layer_norm_epsilon")) {
            keys.putFloat(
                    "attention.layer_norm_rms_epsilon",
                    first("rms_norm_eps", "norm_eps", "layer_norm_epsilon").positive(1e-6));
        }
        if (!hasOwnRope) {
            rope.writeTo(keys);
            vectors.put(HfTensorMapper.ROPE_FACTORS, rope.factors(headSize));
        }
        HfConfigConverter.requireActivation(text, activation, family.title());
        only("use_sliding_window", false);
        only("use_bidirectional_attention", false);
        keys.check();
    }

    /** The first of these settings that the file has. */
    JsonValue first(String... settings) {
        return Stream.of(settings).map(text::get).reduce(JsonValue::or).orElseThrow();
    }

    int number(String... settings) {
        return first(settings).integer(0, MOST);
    }

    boolean isDraft(int layer) {
        return layer >= layers
                && layer < layers + first("num_nextn_predict_layers").integer(0, LayerRange.MAX_LAYERS, 0);
    }

    int tokens() {
        return tokens;
    }

    /** The matrices have further rows. */
    RenamedSettings tokens(String setting) {
        tokens = first(setting).integer(1, tokens);
        return this;
    }

    /** Copies a whole number, from the first of the settings that the file has. */
    RenamedSettings count(String key, String... settings) {
        keys.putInt(key, number(settings));
        return this;
    }

    RenamedSettings countIfSet(String key, String... settings) {
        return first(settings).isPresent() ? count(key, settings) : this;
    }

    RenamedSettings put(String key, int value) {
        keys.putInt(key, value);
        return this;
    }

    RenamedSettings factor(String key, String... settings) {
        keys.putFloat(key, first(settings).positive());
        return this;
    }

    RenamedSettings factorIfSet(String key, String... settings) {
        return first(settings).isPresent() ? factor(key, settings) : this;
    }

    RenamedSettings flag(String key, boolean value) {
        keys.putFlag(key, value);
        return this;
    }

    RenamedSettings ofLayers(String key, IntUnaryOperator entry) {
        keys.putInts(key, layers, entry);
        return this;
    }

    RenamedSettings headSizes(int ofKeys, int ofValues) {
        return put("attention.key_length", ofKeys).put("attention.value_length", ofValues);
    }

    RenamedSettings layerNorm(String... settings) {
        return factor("attention.layer_norm_epsilon", settings);
    }

    RenamedSettings activation(String name) {
        activation = name;
        return this;
    }

    /** The row writes the keys of the rope itself. */
    RenamedSettings ownRope(double base) {
        hasOwnRope = true;
        keys.putFloat("rope.freq_base", base);
        return this;
    }

    /** Refuses another value than the one that the architecture computes. An absent setting counts as that one. */
    RenamedSettings only(String setting, Object value) {
        JsonValue given = text.get(setting);
        boolean isSame = value instanceof Number number
                ? given.numberOrNaN() == number.doubleValue()
                : given.toString().replace("\"", "").equals(value.toString());
        if (given.isPresent() && !isSame) {
            throw given.unsupported("only " + value);
        }
        return this;
    }

    /** The same, where transformers takes another value for an absent setting. */
    RenamedSettings onlyStated(String setting, Object value) {
        if (!text.get(setting).isPresent()) {
            throw text.get(setting).unsupported("only " + value);
        }
        return only(setting, value);
    }

    /** The type of each layer, from the first of these lists that the file has. */
    List<String> layerTypes(String... settings) {
        JsonValue types = first(settings);
        if (types.elements().size() != layers) {
            throw types.invalid("one entry for each of " + layers + " layers");
        }
        return types.elements().stream().map(JsonValue::text).toList();
    }

    /** @param period the last of every so many layers sees all positions, unless the file lists the types */
    IntPredicate slides(int period) {
        if (!first("layer_types").isPresent()) {
            JsonValue pattern = first("sliding_window_pattern");
            int every = pattern.isText() ? Math.max(1, pattern.text().length()) : pattern.integer(1, MOST, period);
            return layer -> pattern.isText() && !pattern.text().isEmpty()
                    ? pattern.text().charAt(layer % every) == 'L'
                    : (layer + 1) % every != 0;
        }
        List<String> types = layerTypes("layer_types");
        return layer -> types.get(layer).contains("sliding");
    }

    /** Writes the window, if there is one, and the layers that have it. */
    RenamedSettings windows(int period) {
        IntPredicate slides = slides(period);
        return !first("sliding_window").isPresent()
                ? this
                : count("attention.sliding_window", "sliding_window")
                        .ofLayers("attention.sliding_window_pattern", layer -> slides.test(layer) ? 1 : 0);
    }

    /** For an architecture that has no window. It equals the publisher's model as far as that one's window reaches. */
    RenamedSettings contextWithinWindow() {
        return put(
                "context_length",
                Math.min(rope.contextLength(), first("sliding_window").integer(1, MOST, MOST)));
    }

    /** Refuses a list of layers or of their types that differs from what the architecture assumes. */
    RenamedSettings requireLayers(String setting, IntPredicate isAsAssumed) {
        if (first(setting).isPresent() && !IntStream.range(0, layers).allMatch(isAsAssumed)) {
            throw first(setting).unsupported("only the published order of layers");
        }
        return this;
    }

    RenamedSettings experts() {
        return count("expert_count", "num_experts", "num_local_experts", "n_routed_experts", "moe_num_experts")
                .count("expert_used_count", "num_experts_per_tok", "moe_k")
                .countIfSet("expert_feed_forward_length", "moe_intermediate_size", "intermediate_size");
    }
}
