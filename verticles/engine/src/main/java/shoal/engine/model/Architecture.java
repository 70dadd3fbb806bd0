package shoal.engine.model;

import shoal.bridge.kernel.StageProgram;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;

/** One family of models: how its metadata is read, and what its layers compute. */
public interface Architecture {
    /** As {@code general.architecture} has it. */
    String name();

    /** Whether its models attend in both directions, and so give embeddings or scores but no text. */
    default boolean isEncoder() {
        return false;
    }

    /** Whether its products exceed the range of F16, in which GPUs add by default. Vulkan clamps such a sum, so no result would show it. */
    default boolean overflowsHalfSums() {
        return false;
    }

    /** Reads and bounds the measures, as most families name them. @throws shoal.codec.base.MalformedException naming the key */
    default ModelConfig config(Gguf header) {
        return ModelConfig.read(header);
    }

    /** Returns what the layers pass on and cache. In most families that is one vector, and keys and values. */
    default ModelLayout layout(ModelConfig config, MetadataKeys keys) {
        // This refuses a list whose entries differ.
        keys.bounded("attention.head_count_kv", config.kvHeads(), 1, config.heads());
        return new ModelLayout.Builder(config).attentionEverywhere().build();
    }

    /**
     * What the layers of a range compute; with the embedding before layer 0 and the head after the last one.
     *
     * @param contextLength most positions that a sequence may have; some models turn positions by it
     * @throws shoal.codec.base.MalformedException naming a tensor that is missing or has another shape or type
     */
    StageProgram program(ModelConfig config, LayerRange range, Weights weights, int contextLength);
}
