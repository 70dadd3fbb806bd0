package shoal.engine.convert;

import java.util.ArrayList;
import java.util.List;
import shoal.engine.model.ModelConfig;

/** The RoPE settings of a config.json, as transformers 4 (rope_theta, rope_scaling) or 5 (rope_parameters) writes them. */
final class RopeConfig {
    private final JsonValue config;
    private final JsonValue parameters;
    private final JsonValue type;
    private final double base;
    private final int positions;

    RopeConfig(JsonValue config) {
        this.config = config;
        JsonValue modern = config.get("rope_parameters").get("full_attention").or(config.get("rope_parameters"));
        JsonValue legacy = config.get("rope_scaling");
        parameters = legacy.get("full_attention").or(legacy).or(modern);
        type = parameters.get("rope_type").or(parameters.get("type"));
        base = parameters
                .get("rope_theta")
                .or(modern.get("rope_theta"))
                .or(config.get("rope_theta"))
                .positive(10_000);
        positions = config.get("max_position_embeddings").integer(1, ModelConfig.MAX_CONTEXT);
    }

    /** Qwen's instructions turn YaRN on without raising max_position_embeddings. */
    int contextLength() {
        return type.text("").equals("yarn")
                ? Math.clamp((long) (originalContext() * factor()), positions, ModelConfig.MAX_CONTEXT)
                : positions;
    }

    String type() {
        return type.text("default");
    }

    double base() {
        return base;
    }

    /** The share of a head that is rotated. */
    JsonValue share() {
        return parameters.get("partial_rotary_factor").or(config.get("partial_rotary_factor"));
    }

    JsonValue parameter(String key) {
        return parameters.get(key);
    }

    void requireWholeHeads() {
        if (share().positive(1) != 1) {
            throw share().unsupported("only 1");
        }
    }

    void writeTo(GgufArchitectureMetadata keys) {
        keys.putFloat("rope.freq_base", base);
        switch (type.text("default")) {
            // Dynamic scaling starts only beyond the context length, and llama3 scaling is a tensor.
            case "default", "dynamic", "llama3" -> {}
            case "linear" -> {
                keys.putText("rope.scaling.type", "linear");
                keys.putFloat("rope.scaling.factor", factor());
            }
            case "yarn" -> {
                if (parameters.get("mscale_all_dim").isPresent()) {
                    throw parameters.unsupported("YaRN without truncate and mscale_all_dim");
                }
                writeYarn(keys);
            }
            default -> throw type.unsupported("default, linear, dynamic, yarn and llama3");
        }
    }

    void writeYarn(GgufArchitectureMetadata keys) {
        if (!parameters.get("truncate").flag(true)) {
            throw parameters.unsupported("YaRN without truncate and mscale_all_dim");
        }
        keys.putText("rope.scaling.type", "yarn");
        keys.putFloat("rope.scaling.factor", factor());
        keys.putInt("rope.scaling.original_context_length", originalContext());
        keys.putFloat("rope.scaling.yarn_beta_fast", parameters.get("beta_fast").positive(32));
        keys.putFloat("rope.scaling.yarn_beta_slow", parameters.get("beta_slow").positive(1));
        JsonValue magnitude = parameters.get("attention_factor");
        if (magnitude.isPresent()) {
            // The setting replaces YaRN's own magnitude, while the GGUF key multiplies it.
            keys.putFloat("rope.scaling.attn_factor", magnitude.positive() / (1 + 0.1 * StrictMath.log(factor())));
        }
    }

    /** The base of the sliding-window layers. */
    double localBase() {
        JsonValue local =
                config.get("rope_parameters").or(config.get("rope_scaling")).get("sliding_attention");
        if (!local.get("rope_type").text("default").equals("default")) {
            throw local.get("rope_type").unsupported("only default");
        }
        return local.get("rope_theta").or(config.get("rope_local_base_freq")).positive();
    }

    /**
     * Llama 3.1's divisor for each frequency, or none. The arithmetic is in floats, with reciprocals where PyTorch uses them,
     * so that the bits are those of llama.cpp's converter.
     */
    List<Float> factors(int headSize) {
        if (!type.text("").equals("llama3")) {
            return List.of();
        }
        float factor = (float) factor();
        double low = parameters.get("low_freq_factor").positive(1);
        double high = parameters.get("high_freq_factor").positive(4);
        int original = originalContext();
        var factors = new ArrayList<Float>();
        for (int i = 0; i < headSize; i += 2) {
            float frequency = 1 / (float) StrictMath.pow((float) base, (float) i / headSize);
            float wavelength = 1 / frequency * (float) (2 * Math.PI);
            if (wavelength < original / high) {
                factors.add(1f);
            } else if (wavelength >= original / low) {
                factors.add(factor);
            } else {
                float blend = (1 / wavelength * original - (float) low) / (float) (high - low);
                factors.add(1 / ((1 - blend) / factor + blend));
            }
        }
        return factors;
    }

    private double factor() {
        return parameters.get("factor").positive();
    }

    private int originalContext() {
        return parameters.get("original_max_position_embeddings").integer(1, ModelConfig.MAX_CONTEXT, positions);
    }
}
