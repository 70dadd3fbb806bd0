package shoal.verticles.coordinator;

import java.util.List;
import java.util.stream.Stream;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.command.Result;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;

/**
 * What a node's version of Shoal must know to compute a model.
 *
 * @param newerTypes whether it has tensor types that came with the list of families in a node's capabilities
 */
record NodeNeeds(String architecture, boolean embeds, boolean newerTypes) {
    /** Every node meets these. */
    static final NodeNeeds NONE = new NodeNeeds("llama", false, false);

    /** The families of nodes that name none. */
    private static final List<String> UNLISTED = List.of(
            "llama",
            "smollm3",
            "qwen2",
            "qwen2moe",
            "qwen3",
            "qwen3moe",
            "gemma2",
            "gemma3",
            "phi3",
            "gpt-oss",
            "olmoe",
            "granite",
            "starcoder2",
            "stablelm",
            "bert",
            "nomic-bert",
            "gemma-embedding");

    /** A vocabulary file has no tensors, so the model's file type counts too. */
    static NodeNeeds of(Gguf header) {
        boolean newerTypes = Stream.concat(
                        Stream.of(LayerWeights.kind(header)),
                        header.tensors().stream().map(tensor -> tensor.type().name()))
                .anyMatch(type -> type.matches("IQ[123]_.*"));
        return new NodeNeeds(header.architecture(), Architectures.pooling(header) != null, newerTypes);
    }

    /** What the node is too old for; empty if it will do. */
    String lackedBy(Result.Capabilities node) {
        boolean lists = !node.architectures().isEmpty();
        if (embeds && !node.embeds()) {
            return "embedding models";
        }
        if (!(lists ? node.architectures() : UNLISTED).contains(architecture)) {
            return architecture + " models";
        }
        return newerTypes && !lists ? "IQ1, IQ2 and IQ3 tensors" : "";
    }
}
