package shoal.bridge.convert;

import java.io.IOException;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.SequencedMap;
import java.util.stream.Collectors;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.arch.Architectures;
import shoal.bridge.model.arch.CheckpointFamily;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;

/**
 * A config.json as GGUF metadata. A setting that the architecture would not honour is refused, never dropped.
 *
 * @param root the whole file
 * @param text the language model's part of it, with the family's defaults
 * @param ropeFactors the values of rope_freqs.weight; empty if the model has none
 */
record CheckpointConfig(
        CheckpointFamily family,
        JsonValue root,
        JsonValue text,
        ModelConfig model,
        List<Float> ropeFactors,
        SequencedMap<String, MetadataValue> metadata) {
    /** Four times Gemma 3's. The token table is allocated before weights can confirm the size. */
    static final int MAX_VOCABULARY = 1 << 20;

    static CheckpointConfig read(CheckpointFolder folder) throws IOException {
        JsonValue root = folder.json(CheckpointFiles.CONFIG);
        CheckpointFamily family = familyOf(root, SentenceModules.pools(folder));
        JsonValue text = root.get("text_config").or(root).withDefaults(family.defaults());
        requireUnquantised(root);
        requireUnquantised(text);
        requirePlainLayers(family, text);

        var metadata = new LinkedHashMap<String, MetadataValue>();
        metadata.put("general.architecture", new MetadataValue.Text(family.architecture()));
        metadata.put("general.type", new MetadataValue.Text("model"));
        var keys = new ArchitectureKeys(family.architecture(), metadata);
        int layers = text.get("num_hidden_layers").integer(1, LayerRange.MAX_LAYERS);
        int hidden = text.get("hidden_size").integer(1, ModelConfig.MAX_HIDDEN);
        int heads = text.get("num_attention_heads").integer(1, ModelConfig.MAX_HEADS);
        int kvHeads = text.get("num_key_value_heads").integer(1, heads, heads);
        if (heads % kvHeads != 0) {
            throw text.get("num_key_value_heads").invalid("a divisor of num_attention_heads (" + heads + ")");
        }
        int headSize = text.get("head_dim").integer(2, ModelConfig.MAX_HIDDEN / heads, hidden / heads);
        var rope = new RopeConfig(text);
        keys.putInt("block_count", layers);
        keys.putInt("context_length", Math.min(rope.contextLength(), exactContext(text, layers)));
        keys.putInt("embedding_length", hidden);
        keys.putInt("feed_forward_length", text.get("intermediate_size").integer(1, ModelConfig.MAX_FEED_FORWARD));
        keys.putInt("vocab_size", text.get("vocab_size").integer(1, MAX_VOCABULARY));
        keys.putInt("attention.head_count", heads);
        keys.putInt("attention.head_count_kv", kvHeads);
        keys.putInt("attention.key_length", headSize);
        keys.putInt("attention.value_length", headSize);
        keys.putFloat(
                "attention.layer_norm_rms_epsilon", text.get("rms_norm_eps").positive(1e-6));
        keys.putInt("rope.dimension_count", headSize);
        rope.writeTo(keys);
        if (text.get("final_logit_softcapping").isPresent()) {
            keys.putFloat(
                    "final_logit_softcapping",
                    text.get("final_logit_softcapping").positive());
        }
        ModelConfig model =
                Architectures.config(GgufWriter.write(metadata, List.of()).gguf());
        CheckpointFamily.LocalAttention local = family.localAttention();
        if (local != null) {
            requireLocalAttention(local, text, model);
            keys.putInt("attention.sliding_window", text.get("sliding_window").integer(1, ModelConfig.MAX_CONTEXT));
            keys.putFloat("rope.freq_base_swa", rope.localBase());
        }
        return new CheckpointConfig(family, root, text, model, rope.factors(headSize), metadata);
    }

    /** A setting that a multimodal config.json may hold at either level. */
    JsonValue setting(String key) {
        return root.get(key).or(text.get(key));
    }

    /** The class decides where the file names one: classifiers and custom code share the model_type of their base model. */
    private static CheckpointFamily familyOf(JsonValue root, boolean pools) {
        List<JsonValue> classes = root.get("architectures").elements();
        JsonValue named = classes.isEmpty() ? root.get("model_type") : classes.getFirst();
        // sentence-transformers saves a decoder without its head, under the name of the base class.
        String name = pools ? named.text().replaceFirst("Model$", "ForCausalLM") : named.text();
        for (CheckpointFamily family : Architectures.checkpointFamilies()) {
            Collection<String> known = classes.isEmpty()
                    ? family.classes().keySet()
                    : family.classes().values();
            if (known.stream().anyMatch(name::equalsIgnoreCase)) {
                return family;
            }
        }
        throw new MalformedException(
                "the model is a " + named + "; the converter supports text generators of the families "
                        + Architectures.checkpointFamilies().stream()
                                .map(CheckpointFamily::title)
                                .collect(Collectors.joining(", "))
                        + ", and BERT encoders. Use one of these, or try a GGUF release: Shoal runs more architectures than it converts.");
    }

    static void requireUnquantised(JsonValue config) {
        JsonValue settings = config.get("quantization_config")
                .or(config.get("compression_config"))
                .or(config.get("quantization"));
        if (!settings.keys().isEmpty()) {
            String method =
                    settings.get("quant_method").text(config.get("quantization").isPresent() ? "MLX" : "");
            throw new MalformedException("the weights are already quantised"
                    + (method.isEmpty()
                            ? ""
                            : " with " + JsonValue.shorten(method).toUpperCase(Locale.ROOT))
                    + ", and cannot be converted." + CheckpointFiles.USE_ORIGINAL);
        }
    }

    private static void requirePlainLayers(CheckpointFamily family, JsonValue text) {
        JsonValue activation = text.get("hidden_activation").or(text.get("hidden_act"));
        if (!activation.text(family.activation()).replace("swish", "silu").equals(family.activation())) {
            throw activation.unsupported("only " + family.activation() + " for " + family.title());
        }
        if (text.get("attn_logit_softcapping").isPresent()) {
            throw text.get("attn_logit_softcapping").unsupported("only null");
        }
        if (text.get("use_bidirectional_attention").flag(false)) {
            throw text.get("use_bidirectional_attention").unsupported("only causal attention");
        }
    }

    /** GGUF's llama and qwen architectures have no sliding window, so they equal such a model only as far as its window reaches. */
    private static int exactContext(JsonValue text, int layers) {
        boolean windowed = text.get("use_sliding_window").flag(false)
                && text.get("max_window_layers").integer(0, Integer.MAX_VALUE, 0) < layers;
        return windowed
                ? text.get("sliding_window").integer(1, Integer.MAX_VALUE, Integer.MAX_VALUE)
                : Integer.MAX_VALUE;
    }

    private static void requireLocalAttention(
            CheckpointFamily.LocalAttention local, JsonValue text, ModelConfig model) {
        double scalar = local.queryScalar().applyAsDouble(model);
        if (text.get("query_pre_attn_scalar").positive() != scalar) {
            throw text.get("query_pre_attn_scalar")
                    .unsupported("only " + Math.round(scalar) + " for a model of this shape");
        }
        List<JsonValue> layerTypes = text.get("layer_types").elements();
        JsonValue period = text.get("sliding_window_pattern");
        if (layerTypes.isEmpty() && period.integer(1, Integer.MAX_VALUE, local.period()) != local.period()) {
            throw period.unsupported("only " + local.period());
        }
        for (int layer = 0; layer < layerTypes.size(); layer++) {
            String expected = (layer + 1) % local.period() == 0 ? "full_attention" : "sliding_attention";
            if (!layerTypes.get(layer).text().equals(expected)) {
                throw layerTypes.get(layer).unsupported("only " + expected + " in that layer");
            }
        }
    }
}
