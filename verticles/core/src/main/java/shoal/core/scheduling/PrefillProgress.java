package shoal.core.scheduling;

import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * How far the stages are with a prompt.
 *
 * @param lastChunk null until these stages have computed one
 * @param sparePositions that the stages have room for beside this sequence, if they drop the prefix cache
 * @param snapshots that the stages hold
 * @param landmarks where later prompts are likely to need snapshots
 */
public record PrefillProgress(
        SchedulerRequest request,
        int computed,
        int dispatched,
        @Nullable Chunk lastChunk,
        long sparePositions,
        boolean hasStates,
        List<Integer> snapshots,
        List<Integer> landmarks) {
    public boolean isAtRest() {
        return computed == dispatched;
    }

    /** A chunk that had its micro-batch to itself, and its time in each stage. */
    public record Chunk(int tokens, List<Integer> busyMicros) {}
}
