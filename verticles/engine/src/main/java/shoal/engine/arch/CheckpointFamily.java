package shoal.engine.arch;

import java.util.Map;
import java.util.Set;
import java.util.function.ToDoubleFunction;
import org.jspecify.annotations.Nullable;
import shoal.engine.model.ModelConfig;

/**
 * How one family of Hugging Face checkpoints (config.json and safetensors) maps to a GGUF architecture. All families name their
 * matrices alike; this record holds what differs.
 *
 * @param title the family's name in messages
 * @param architecture the value of {@code general.architecture}
 * @param classes the transformers class for each {@code model_type} of config.json
 * @param activation the feed-forward activation that the architecture computes, as config.json names it
 * @param layerNorms the checkpoint's name for each norm of a layer, by its GGUF name
 * @param defaults what transformers assumes for keys that config.json leaves out
 * @param localAttention null if every layer attends to the whole context
 */
public record CheckpointFamily(
        String title,
        String architecture,
        Map<String, String> classes,
        String activation,
        Map<String, String> layerNorms,
        Set<Trait> traits,
        Map<String, Object> defaults,
        @Nullable LocalAttention localAttention) {

    /** One norm before attention and one before the feed-forward block. */
    static final Map<String, String> PRE_NORMS =
            Map.of("attn_norm", "input_layernorm", "ffn_norm", "post_attention_layernorm");

    /** Differences in the tensors. */
    public enum Trait {
        /** GGUF rotates neighbouring values of a head where the checkpoint rotates its halves, so Q and K rows are interleaved. */
        INTERLEAVED_ROPE,
        /** Q, K and V have biases, whatever config.json says. */
        QKV_BIAS,
        /** Q and K are normalised head by head. */
        QK_NORM,
        /** The checkpoint stores each norm weight minus one. */
        ZERO_CENTRED_NORMS,
        /** Granite's factors, and its experts in place of the feed-forward block. */
        GRANITE_MIXTURE,
        /** Granite's factors, and the shared expert of a mixture that has no others as the feed-forward block. */
        GRANITE_4,
        /** Every fourth layer does not rotate its queries and keys. */
        UNROTATED_LAYERS,
        /** The checkpoint also holds the vision encoder of Idefics 3, which becomes a projector file. */
        IDEFICS_VISION
    }

    /**
     * What an architecture with sliding-window layers fixes without a GGUF key. A checkpoint must agree with it.
     *
     * @param period the last of every so many layers attends to the whole context
     * @param queryScalar attention scores are divided by its square root
     */
    public record LocalAttention(int period, ToDoubleFunction<ModelConfig> queryScalar) {}

    public boolean has(Trait trait) {
        return traits.contains(trait);
    }
}
