package shoal.engine.generate;

import java.util.List;
import shoal.bridge.kernel.SequenceMemory;
import shoal.engine.model.Batch;

/** Carries out a snapshot plan's list on one stage's memory. Stages that can be cut anywhere ignore it. */
public final class Snapshots {
    private Snapshots() {}

    /** Goes back to a slice's start and drops what is not listed. Doing so before the slice runs lets it update the state in place. */
    public static void dropOthers(Batch.Slice slice, List<Integer> lengths) {
        SequenceMemory memory = slice.sequence();
        if (!memory.shape().needsSnapshots()) {
            return;
        }
        memory.truncate(slice.firstPosition());
        dropUnlisted(memory, lengths);
    }

    public static void dropUnlisted(SequenceMemory memory, List<Integer> lengths) {
        for (int length : memory.snapshots()) {
            if (!lengths.contains(length)) {
                memory.dropSnapshot(length);
            }
        }
    }

    /** The slice with an order for those listed snapshots that lie within it. */
    public static Batch.Slice taking(Batch.Slice slice, List<Integer> lengths) {
        if (lengths.isEmpty() || !slice.sequence().shape().needsSnapshots()) {
            return slice;
        }
        return slice.withSnapshots(lengths.stream()
                .mapToInt(Integer::intValue)
                .filter(length -> length >= slice.firstPosition())
                .toArray());
    }
}
