package shoal.verticles.coordinator.model;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import shoal.bridge.model.PictureRow;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.command.Abilities;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertSlots;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.Overlay;
import shoal.codec.wire.Overlays;

/**
 * The features that a node's version of Shoal must have to compute a model.
 *
 * @param newerTypes whether it has tensor types that came with the list of families in a node's capabilities
 * @param abilities the tensor types and features that came later still, which a node lists with its families
 */
public record RequiredNodeFeatures(
        String architecture, boolean embeds, boolean newerTypes, ExpertRegistry experts, List<String> abilities) {
    /** Every node meets these. */
    public static final RequiredNodeFeatures NONE =
            new RequiredNodeFeatures("llama", false, false, ExpertRegistry.NONE, List.of());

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
    static RequiredNodeFeatures of(Gguf header, Overlays overlays) {
        List<String> types = Stream.concat(
                        Stream.of(LayerWeights.kind(header)),
                        header.tensors().stream().map(tensor -> tensor.type().name()))
                .distinct()
                .toList();
        var abilities = new ArrayList<>(types);
        abilities.retainAll(Abilities.LISTED);
        if (!overlays.isEmpty()) {
            abilities.add(Abilities.OVERLAYS);
        }
        if (header.metadata().containsKey(Overlay.BEYOND_LAYERS)) {
            abilities.add(Abilities.WIDE_ADAPTERS);
        }
        if (PictureRow.isIdefics(header)) {
            abilities.add(Abilities.IDEFICS);
        }
        return new RequiredNodeFeatures(
                header.architecture(),
                Architectures.pooling(header) != null,
                types.stream().anyMatch(type -> type.matches("IQ[123]_.*")),
                ExpertRegistry.of(header),
                abilities);
    }

    /** Why the node cannot compute the model, as a sentence without a full stop; empty if it can. */
    public String unfit(Result.Capabilities node) {
        String lacked = lackedBy(node);
        if (!lacked.isEmpty()) {
            return "Shoal on node " + node.node().toShortHex() + " is too old for " + lacked + ", update it there";
        }
        try {
            if (node.paging() != null && node.paging().limitBytes() > 0) {
                ExpertSlots.requireRoom(experts, node.paging().limitBytes());
            }
            return "";
        } catch (IllegalArgumentException tooLittle) {
            return "on node " + node.node().toShortHex() + " "
                    + String.valueOf(tooLittle.getMessage()).replaceFirst("\\.$", "");
        }
    }

    /** What the node is too old for; empty if it will do. */
    private String lackedBy(Result.Capabilities node) {
        boolean lists = !node.architectures().isEmpty();
        if (embeds && !node.embeds()) {
            return "embedding models";
        }
        if (!(lists ? node.architectures() : UNLISTED).contains(architecture)) {
            return architecture + " models";
        }
        for (String ability : abilities) {
            if (!node.architectures().contains(ability)) {
                return switch (ability) {
                    case Abilities.OVERLAYS -> "adapters and draft files";
                    case Abilities.WIDE_ADAPTERS -> "adapters that change embeddings, biases or norms";
                    default -> ability + " models";
                };
            }
        }
        return newerTypes && !lists ? "IQ1, IQ2 and IQ3 tensors" : "";
    }
}
