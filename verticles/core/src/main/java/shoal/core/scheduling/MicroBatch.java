package shoal.core.scheduling;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Slice;

/** One micro-batch in flight: the slices that pass the stages together. */
final class MicroBatch {
    final int number;
    final List<Slice> slices;

    /** Sequences of the slices, in order. */
    final List<Sequence> sequences;

    /** Stages that it fills up; null for one that goes through all of them. */
    final @Nullable FailedOverStageRange refill;

    final long sentNanos;
    long deadlineNanos;
    final int tokens;

    /** How long it may take once those before it are back. */
    final long patienceNanos;

    /** Whether its last slice is a chunk of a prompt. All others are decode steps. */
    boolean hasPart;

    /** What its decode steps were expected to take without the part; 0 if that was not known. */
    double stepMicros;

    /** Whether no stage had anything else to do while it was in flight. */
    boolean alone;

    /** The slices as the stages see them. */
    List<Slice> shown;

    /** Of the guesses that it holds, if it runs ahead. */
    int line;

    /** Returns whether it is a slice of draft tokens that follows others still in flight. */
    boolean runsAhead() {
        return slices.getFirst().unverified() > 0;
    }

    /** Whether it is the token that tries the stages. */
    boolean isCanary() {
        return sequences.isEmpty();
    }

    /** The mean position of the slices' tokens, with which the cost of attention grows. */
    static int depth(List<Slice> slices) {
        long positions = 0;
        int count = 0;
        for (Slice slice : slices) {
            positions += (long) slice.tokenCount() * (slice.firstPosition() + slice.tokenCount() / 2);
            count += slice.tokenCount();
        }
        return (int) (positions / count);
    }

    boolean scores() {
        return slices.getLast().scores(sequences.getLast().request.promptSize());
    }

    MicroBatch(
            int number,
            List<Slice> slices,
            List<Sequence> sequences,
            @Nullable FailedOverStageRange refill,
            long sentNanos,
            long patienceNanos) {
        this.number = number;
        this.slices = slices;
        this.shown = slices;
        this.sequences = sequences;
        this.refill = refill;
        this.sentNanos = sentNanos;
        this.patienceNanos = patienceNanos;
        this.deadlineNanos = sentNanos + patienceNanos;
        this.tokens = slices.stream().mapToInt(Slice::tokenCount).sum();
    }
}
