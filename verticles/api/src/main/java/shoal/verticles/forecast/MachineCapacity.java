package shoal.verticles.forecast;

import java.util.EnumMap;
import java.util.Map;
import java.util.Objects;
import shoal.codec.gguf.GgmlType;
import shoal.core.placement.Offloading;
import shoal.verticles.order.Reply;

/**
 * What one machine could give to a model that had the swarm to itself.
 *
 * @param host is the same for members that share a computer
 * @param speeds bytes of weights per second
 * @param roundTripNanos from the machine that has asked
 */
public record MachineCapacity(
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
    public static MachineCapacity of(Reply.Capacity told) {
        var speeds = new EnumMap<GgmlType, Long>(GgmlType.class);
        for (GgmlType type : GgmlType.values()) {
            if (told.speeds() != null && told.speeds().get(type.name()) instanceof Long speed) {
                speeds.put(type, Math.clamp(speed, 100_000, MOST_BYTES));
            }
        }
        return new MachineCapacity(
                Objects.requireNonNullElse(told.name(), ""),
                told.host(),
                Math.clamp(told.memoryBytes(), 0, MOST_BYTES),
                Math.clamp(told.cores(), 1, MOST_CORES),
                Math.clamp(told.threads(), 1, MOST_CORES),
                speeds,
                Objects.requireNonNullElse(told.roundTripNanos(), 0L),
                new Offloading(
                        Math.clamp(told.gpuBytes(), 0, MOST_BYTES), Math.clamp(told.gpuSpeedup(), 1, MOST_SPEEDUP)));
    }
}
