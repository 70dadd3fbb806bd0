package shoal.engine.generate;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.CutCosts;
import shoal.core.placement.MemoryAccount;
import shoal.core.placement.PlacementPlan;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelConfig;
import shoal.engine.model.ModelLayout;

/** What a sequence takes in the stages of a model, and what travels between them, from the model's metadata alone. */
public record ContextMemory(ModelConfig config, ModelLayout layout, CacheType type) {
    private static final int[] USUAL_CONTEXTS = {ContextLengths.USUAL, 32_768, 131_072};

    /** Bandwidth is not measured, so a link counts as one gigabit a second. */
    private static final int NANOS_PER_BYTE = 8;

    public static ContextMemory of(Gguf header, CacheType type) {
        return new ContextMemory(Architectures.config(header), Architectures.layout(header), type);
    }

    public static ContextMemory of(ModelLayout layout, CacheType type) {
        return new ContextMemory(layout.config(), layout, type);
    }

    private long bytes(LayerRange layers, int positions) {
        CacheShape shape = layout.cacheWithDraft(layers, type);
        return new MemoryAccount.Stage(0, shape.bytesPerPosition(), shape.snapshotBytes()).sequenceBytes(positions);
    }

    private int required(int chosen) {
        return MemoryAccount.wantedContext(config.contextLength(), chosen);
    }

    /** The bytes of one sequence for the usual context lengths, the model's own and a chosen one, shortest first. */
    private Map<Integer, Long> byContext(LayerRange layers, int chosen) {
        var bytes = new TreeMap<Integer, Long>();
        IntStream.concat(IntStream.of(USUAL_CONTEXTS), IntStream.of(chosen, config.contextLength()))
                .map(this::required)
                .forEach(positions -> bytes.put(positions, bytes(layers, positions)));
        return bytes;
    }

    /** What a stage that begins with this layer receives for each token, in F32. */
    private long inputBytes(int firstLayer) {
        return firstLayer == 0 ? Integer.BYTES : (long) Float.BYTES * layout.rowWidth(firstLayer);
    }

    /** For the planner. @param chosen the context length, or 0 */
    public CutCosts cuts(List<LayerRange> parts, int chosen) {
        return cuts(parts, chosen, LayerWeights.Shared.NONE);
    }

    /** The same for parts of one file. */
    public CutCosts cuts(List<LayerRange> parts, int chosen, LayerWeights.Shared shared) {
        return new CutCosts() {
            @Override
            public int positions() {
                return required(chosen);
            }

            @Override
            public CutCosts withPositions(int positions) {
                return cuts(parts, positions, shared);
            }

            @Override
            public long wayNanos(int part) {
                return NANOS_PER_BYTE
                        * Math.max(0, inputBytes(parts.get(part).first()) - (long) Float.BYTES * config.hidden());
            }

            @Override
            public long contextBytes(int firstPart, int lastPart) {
                return bytes(
                                new LayerRange(
                                        parts.get(firstPart).first(),
                                        parts.get(lastPart).last()),
                                positions())
                        + shared.bytesOf(firstPart == 0, lastPart == parts.size() - 1);
            }
        };
    }

    /** For each stage of a plan its memory and its traffic, with keys as in JSON. */
    public List<Map<String, Object>> report(
            List<LayerRange> parts, List<Long> partBytes, PlacementPlan plan, int chosen) {
        var stages = new ArrayList<Map<String, Object>>();
        for (PlacementPlan.Run run : plan.runs()) {
            var layers = new LayerRange(
                    parts.get(run.firstPart()).first(),
                    parts.get(run.lastPart()).last());
            long weights = partBytes.subList(run.firstPart(), run.lastPart() + 1).stream()
                    .mapToLong(Long::longValue)
                    .sum();
            stages.add(report(layers, weights, chosen));
        }
        return stages;
    }

    /** The same for one stage. */
    public Map<String, Object> report(LayerRange layers, long weightsBytes, int chosen) {
        CacheShape shape = layout.cacheWithDraft(layers, type);
        var stage = new LinkedHashMap<String, Object>();
        stage.put("layers", List.of(layers.first(), layers.last()));
        stage.put("input_bytes_per_token", inputBytes(layers.first()));
        stage.put("weights_bytes", weightsBytes);
        stage.put("cache_type", layout.cache(config.allLayers(), type).type().label());
        stage.put("cache_bytes_per_token", shape.bytesPerPosition());
        stage.put("snapshot_bytes", shape.snapshotBytes());
        stage.put("context_bytes", byContext(layers, chosen));
        return stage;
    }
}
