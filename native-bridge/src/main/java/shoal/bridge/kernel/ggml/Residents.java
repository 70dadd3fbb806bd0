package shoal.bridge.kernel.ggml;

import java.util.LinkedHashMap;
import java.util.SequencedMap;
import java.util.function.BooleanSupplier;

/**
 * Shares a device among the stages on it: other models, spares, and an old cut of layers that move. A newcomer gets what is left, and more
 * when another leaves or is idle. Only the {@link GgmlThread} calls it.
 */
final class Residents {
    /** A stage is idle once others have computed so many batches without it. By then the CPU has cost about as much time as a move. */
    static final int IDLE_BATCHES = 16;

    private final Backend device;

    /** The number of each one's last batch, the oldest first. */
    private final SequencedMap<Residence, Long> lastBatches = new LinkedHashMap<>();

    private long batches;
    private long capacity;

    Residents(Backend device) {
        this.device = device;
    }

    /** Returns the memory that a stage would have alone. Graphs go first, since their buffers would count as another program's. */
    long measure() {
        lastBatches.keySet().forEach(Residence::dropGraphs);
        capacity = device.capacity();
        return capacity;
    }

    void add(Residence one) {
        lastBatches.put(one, batches);
    }

    void remove(Residence one) {
        lastBatches.remove(one);
    }

    long roomBeside(Residence one) {
        return capacity
                - lastBatches.keySet().stream()
                        .filter(other -> other != one)
                        .mapToLong(Residence::claimedBytes)
                        .sum();
    }

    void noteBatch(Residence one) {
        lastBatches.putLast(one, ++batches);
    }

    /** Moves idle stages to the CPU until one that is not idle has enough. Returns whether it has. */
    boolean makeRoom(Residence one, BooleanSupplier enough) {
        for (Residence other : lastBatches.keySet()) {
            if (!isIdle(one) && isIdle(other) && !enough.getAsBoolean()) {
                other.vacate();
            }
        }
        return enough.getAsBoolean();
    }

    private boolean isIdle(Residence one) {
        return batches - lastBatches.getOrDefault(one, batches) >= IDLE_BATCHES;
    }
}
