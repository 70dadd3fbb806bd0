package shoal.core.scheduling;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import org.jspecify.annotations.Nullable;

/** The sequences that are too long for the present stages, and wait for others. */
final class OversizedSequences {
    private final long patienceNanos;
    private final SequencedMap<Sequence, Long> sinceNanos = new LinkedHashMap<>();
    private final IntMultiset contexts = new IntMultiset();
    private long advancedNanos = Long.MIN_VALUE;

    OversizedSequences(Duration patience) {
        patienceNanos = patience.toNanos();
    }

    void add(Sequence sequence, long nowNanos) {
        sinceNanos.put(sequence, nowNanos);
        contexts.add(sequence.neededContext());
    }

    void remove(Sequence sequence) {
        if (sinceNanos.remove(sequence) != null) {
            contexts.remove(sequence.neededContext());
        }
    }

    /** The work on other stages has made progress, so each wait begins anew. */
    void advanced(long nowNanos) {
        advancedNanos = nowNanos;
    }

    long deadlineNanos() {
        return sinceNanos.isEmpty()
                ? Long.MAX_VALUE
                : Math.max(advancedNanos, sinceNanos.firstEntry().getValue()) + patienceNanos;
    }

    /** The oldest sequence if its time is up, or else null. */
    @Nullable Sequence overdue(long nowNanos) {
        return sinceNanos.isEmpty() || nowNanos < deadlineNanos()
                ? null
                : sinceNanos.firstEntry().getKey();
    }

    List<Sequence> all() {
        return List.copyOf(sinceNanos.keySet());
    }

    int size() {
        return sinceNanos.size();
    }

    int neededContext() {
        return contexts.max();
    }
}
