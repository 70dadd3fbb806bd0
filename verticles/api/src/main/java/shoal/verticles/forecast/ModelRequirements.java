package shoal.verticles.forecast;

import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorInfo;
import shoal.core.placement.ContextFitting;
import shoal.core.placement.CutCosts;
import shoal.core.placement.LinkTimes;
import shoal.core.placement.PlacementPlanner;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.ContextMemory;
import shoal.verticles.hub.ModelCatalogue;

/**
 * What a model asks of the machines.
 *
 * @param parts between which it can be cut
 * @param isEstimate whether they are made up from the file's size, for want of its header
 * @param tokenBytes that one token reads; 0 for a model that generates no text
 * @param type of most of those bytes
 */
public record ModelRequirements(
        List<LayerWeights.Part> parts, CutCosts costs, boolean isEstimate, long tokenBytes, GgmlType type) {
    /** Without a header: most models need less than this, and less than their own size, for the usual context. */
    private static final long CONTEXT_BYTES = 1L << 30;

    /** Few large models have fewer layers, so a real one can be cut at least as finely. */
    private static final int ASSUMED_LAYERS = 24;

    public static ModelRequirements of(ModelCatalogue.Entry entry) {
        return estimate(
                entry.size(), entry.embeds() ? 0 : Math.round(entry.size() * entry.activeShare()), entry.type());
    }

    /** The types whose speed a forecast of these needs. */
    public static Set<GgmlType> types(List<ModelRequirements> models) {
        return models.stream()
                .filter(model -> model.tokenBytes > 0)
                .map(ModelRequirements::type)
                .collect(Collectors.toSet());
    }

    public static ModelRequirements estimate(long fileBytes, long tokenBytes, GgmlType type) {
        long layerBytes = Math.ceilDiv(fileBytes, ASSUMED_LAYERS);
        List<LayerRange> layers = IntStream.range(0, ASSUMED_LAYERS)
                .mapToObj(layer -> new LayerRange(layer, layer))
                .toList();
        return new ModelRequirements(
                layers.stream()
                        .map(layer -> new LayerWeights.Part(layer, layerBytes, layerBytes))
                        .toList(),
                CutCosts.even(
                        layers,
                        Math.min(fileBytes, CONTEXT_BYTES) / ContextLengths.USUAL / ASSUMED_LAYERS,
                        ContextLengths.USUAL),
                true,
                tokenBytes,
                type);
    }

    /** The longest context, up to so many tokens, that machines with these bytes hold together; 0 if they do not hold the model. */
    public int longestContext(List<Long> memoryBytes, int most) {
        List<PlacementPlanner.Candidate> machines = IntStream.range(0, memoryBytes.size())
                .mapToObj(i -> new PlacementPlanner.Candidate(
                        PlacementForecast.id("machine " + i), memoryBytes.get(i), Set.of(), null))
                .toList();
        return ContextFitting.dense(List.of(new ContextFitting.Cut(
                        parts,
                        new PlacementPlanner.Question(
                                parts.stream()
                                        .map(LayerWeights.Part::memoryBytes)
                                        .toList(),
                                machines,
                                PlacementForecast.id(""),
                                LinkTimes.LOCAL,
                                1,
                                false,
                                costs))))
                .longestContext(most);
    }

    ModelRequirements withCache(long bytesPerToken) {
        return new ModelRequirements(
                parts,
                CutCosts.even(
                        parts.stream().map(LayerWeights.Part::layers).toList(),
                        Math.ceilDiv(bytesPerToken, parts.size()),
                        costs.positions()),
                isEstimate,
                tokenBytes,
                type);
    }

    /** The weights, and one sequence. */
    public long memoryBytes() {
        return parts.stream().mapToLong(LayerWeights.Part::memoryBytes).sum() + costs.contextBytes(0, parts.size() - 1);
    }

    /** @param contextLength 0 for the usual one */
    public static ModelRequirements of(Gguf header, ContextMemory context, int contextLength) {
        LayerRange layers = context.config().allLayers();
        ExpertRegistry experts = ExpertRegistry.of(header);
        var read = new EnumMap<GgmlType, Long>(GgmlType.class);
        for (TensorInfo tensor : LayerWeights.passed(header, layers)) {
            read.merge(
                    tensor.type(),
                    experts.holds(tensor)
                            ? tensor.sizeBytes() / experts.expertsPerLayer() * experts.usedPerToken()
                            : tensor.sizeBytes(),
                    Long::sum);
        }
        List<LayerWeights.Part> parts = LayerWeights.ofLayers(header);
        return new ModelRequirements(
                parts,
                context.cuts(
                        parts.stream().map(LayerWeights.Part::layers).toList(),
                        contextLength,
                        LayerWeights.Shared.of(header, parts)),
                false,
                Architectures.pooling(header) != null
                        ? 0
                        : read.values().stream().mapToLong(Long::longValue).sum(),
                read.entrySet().stream()
                        .max(Map.Entry.comparingByValue())
                        .map(Map.Entry::getKey)
                        .orElse(GgmlType.Q4_K));
    }
}
