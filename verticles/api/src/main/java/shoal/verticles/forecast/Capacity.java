package shoal.verticles.forecast;

import java.util.EnumMap;
import java.util.Map;
import shoal.codec.gguf.GgmlType;
import shoal.codec.pipeline.Offloading;
import tools.jackson.databind.JsonNode;

/**
 * What one machine could give to a model that had the swarm to itself.
 *
 * @param host is the same for members that share a computer
 * @param speeds bytes of weights per second; empty from an older Shoal
 * @param roundTripNanos from the machine that has asked
 */
public record Capacity(
        String name,
        String host,
        long memoryBytes,
        int cores,
        int threads,
        Map<GgmlType, Long> speeds,
        long roundTripNanos,
        Offloading gpu) {
    private static final long MOST_BYTES = 1L << 50;
    private static final int MOST_SPEEDUP = 100;
    private static final int MOST_CORES = 1 << 16;

    /** Reads what a member has told, within bounds. */
    public static Capacity of(JsonNode json) {
        var speeds = new EnumMap<GgmlType, Long>(GgmlType.class);
        for (GgmlType type : GgmlType.values()) {
            if (json.path("speeds").has(type.name())) {
                speeds.put(
                        type, Math.clamp(json.path("speeds").path(type.name()).asLong(0), 100_000, MOST_BYTES));
            }
        }
        return new Capacity(
                json.path("name").asString(""),
                json.path("host").asString(""),
                Math.clamp(json.path("memory_bytes").asLong(0), 0, MOST_BYTES),
                Math.clamp(json.path("cores").asLong(0), 1, MOST_CORES),
                Math.clamp(json.path("threads").asLong(0), 1, MOST_CORES),
                speeds,
                json.path("round_trip_nanos").asLong(0),
                new Offloading(
                        Math.clamp(json.path("gpu_bytes").asLong(0), 0, MOST_BYTES),
                        Math.clamp(json.path("gpu_speedup").asDouble(1), 1, MOST_SPEEDUP)));
    }
}
