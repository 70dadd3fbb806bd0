package shoal.engine.convert;

import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Locale;
import java.util.SequencedMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.engine.arch.Architectures;
import shoal.engine.arch.CheckpointFamily;
import shoal.engine.model.ModelConfig;

/**
 * Converts a config.json to GGUF metadata. A setting that the architecture would not honour is refused, never dropped.
 *
 * @param root the whole file
 * @param text the language model's part of it, with the family's defaults
 * @param ropeFactors the values of rope_freqs.weight; empty if the model has none
 */
record HfConfigConverter(
        CheckpointFamily family,
        JsonValue root,
        JsonValue text,
        ModelConfig model,
        List<Float> ropeFactors,
        SequencedMap<String, MetadataValue> metadata) {
    /** Four times Gemma 3's. The token table is allocated before weights can confirm the size. */
    static final int MAX_VOCABULARY = 1 << 20;

    static HfConfigConverter read(HfCheckpointFolder folder) throws IOException {
        JsonValue root = folder.json(HfFileSelector.CONFIG);
        CheckpointFamily family = familyOf(root, SentenceTransformersConfig.pools(folder));
        JsonValue text = root.get("text_config").or(root).withDefaults(family.defaults());
        requireUnquantised(root);
        requireUnquantised(text);
        requirePlainLayers(family, text);

        var keys = GgufArchitectureMetadata.ofModel(family.architecture());
        var metadata = keys.metadata();
        boolean isGranite4 = family.has(CheckpointFamily.Trait.GRANITE_4);
        var shape =
                DecoderDimensions.read(text, text.get(isGranite4 ? "shared_intermediate_size" : "intermediate_size"));
        int headSize = shape.headSize();
        var rope = new RopeConfig(text);
        shape.writeTo(keys, Math.min(rope.contextLength(), exactContext(text, shape.layers())));
        rope.requireWholeHeads();
        keys.putInt("rope.dimension_count", headSize);
        rope.writeTo(keys);
        if (family.has(CheckpointFamily.Trait.GRANITE_MIXTURE)) {
            GraniteConversion.writeMixture(keys, text);
        } else if (isGranite4) {
            GraniteConversion.writeDense(keys, text);
        }
        if (family.has(CheckpointFamily.Trait.UNROTATED_LAYERS)) {
            requireEveryFourthUnrotated(text);
        }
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
        return new HfConfigConverter(family, root, text, model, rope.factors(headSize), metadata);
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
        throw MalformedException.listing(
                "the model is a " + named
                        + ", which the converter does not know. Try a GGUF release, or one of these families: ",
                Stream.of(
                                        Architectures.checkpointFamilies().stream()
                                                .map(CheckpointFamily::title),
                                        RenamedFamily.all().stream().map(RenamedFamily::title),
                                        Stream.of("Qwen 3.5", "Gemma 4", "BERT"))
                                .flatMap(titles -> titles)
                                .distinct()
                                .sorted()
                                .collect(Collectors.joining(", "))
                        + ".");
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
                    + ", and cannot be converted." + HfFileSelector.USE_ORIGINAL);
        }
    }

    /** Whether the file's class, or else its model type, matches a pattern. */
    static boolean isNamed(JsonValue root, String classes, String modelTypes) {
        List<JsonValue> named = root.get("architectures").elements();
        return named.isEmpty()
                ? root.get("model_type").text("").matches(modelTypes)
                : named.getFirst().text().matches(classes);
    }

    static void requireActivation(JsonValue text, String expected, String family) {
        JsonValue activation = text.get("hidden_activation").or(text.get("hidden_act"));
        if (!activation.text(expected).replace("swish", "silu").equals(expected)) {
            throw activation.unsupported("only " + expected + " for " + family);
        }
    }

    private static void requirePlainLayers(CheckpointFamily family, JsonValue text) {
        requireActivation(text, family.activation(), family.title());
        if (text.get("attn_logit_softcapping").isPresent()) {
            throw text.get("attn_logit_softcapping").unsupported("only null");
        }
        if (text.get("use_bidirectional_attention").flag(false)) {
            throw text.get("use_bidirectional_attention").unsupported("only causal attention");
        }
    }

    private static void requireEveryFourthUnrotated(JsonValue text) {
        List<JsonValue> rotates = text.get("no_rope_layers").elements();
        JsonValue interval = text.get("no_rope_layer_interval");
        if (rotates.isEmpty() && interval.integer(1, Integer.MAX_VALUE, 4) != 4) {
            throw interval.unsupported("only 4");
        }
        for (int layer = 0; layer < rotates.size(); layer++) {
            if ((rotates.get(layer).integer(0, 1) == 0) != (layer % 4 == 3)) {
                throw rotates.get(layer).unsupported("0 in every fourth layer, and 1 in the others");
            }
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
