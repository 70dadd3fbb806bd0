package shoal.bridge.kernel.ggml;

import java.util.LinkedHashMap;
import java.util.SequencedMap;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Shares a device among the stages on it: other models, spares, and an old cut of layers that move. A newcomer gets what is left, and more
 * when another leaves or is idle. Only the {@link GgmlThread} calls it.
 */
final class DeviceShares {
    /** A stage is idle once others have computed so many batches without it. Stages that take turns then stay where they are. */
    static final int IDLE_BATCHES = 16;

    /** It is also idle after this long, so that the next model's prompt need not begin on the CPU. */
    static final long IDLE_NANOS = 20_000_000_000L;

    private record Use(long batch, long nanos) {}

    LongSupplier clock = System::nanoTime;

    private final Backend device;

    /** Each one's last batch, the oldest first. */
    private final SequencedMap<StageBuffers, Use> lastBatches = new LinkedHashMap<>();

    private @Nullable StageBuffers working;
    private long batches;
    private long capacity;

    DeviceShares(Backend device) {
        this.device = device;
    }

    /** Returns the memory that a stage would have alone. Graphs go first, since their buffers would count as another program's. */
    long measure() {
        lastBatches.keySet().forEach(StageBuffers::freeGraphs);
        capacity = device.capacity();
        return capacity;
    }

    void add(StageBuffers one) {
        lastBatches.put(one, new Use(batches, clock.getAsLong()));
    }

    void remove(StageBuffers one) {
        lastBatches.remove(one);
        working = working == one ? null : working;
    }

    long roomBeside(StageBuffers one) {
        return capacity
                - lastBatches.keySet().stream()
                        .filter(other -> other != one)
                        .mapToLong(StageBuffers::claimedBytes)
                        .sum();
    }

    void noteBatch(StageBuffers one) {
        working = one;
        lastBatches.putLast(one, new Use(++batches, clock.getAsLong()));
    }

    /** Moves idle stages to the CPU until there is enough, if this one computed the last batch. Returns whether any has moved. */
    boolean makeRoom(StageBuffers one, BooleanSupplier enough) {
        boolean moved = false;
        if (one == working) {
            for (var other : lastBatches.entrySet()) {
                if (other.getKey() != one && isIdle(other.getValue()) && !enough.getAsBoolean()) {
                    moved |= other.getKey().vacate();
                }
            }
        }
        return moved;
    }

    private boolean isIdle(Use last) {
        return batches - last.batch() >= IDLE_BATCHES || clock.getAsLong() - last.nanos() >= IDLE_NANOS;
    }
}
