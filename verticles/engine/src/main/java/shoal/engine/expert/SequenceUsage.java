package shoal.engine.expert;

import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import java.util.WeakHashMap;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.expert.ExpertId;

/** Counts for each live sequence how many of its tokens each expert has computed. This class is thread-safe. */
public final class SequenceUsage {
    private final Map<SequenceMemory, Map<ExpertId, Integer>> counts = new WeakHashMap<>();

    synchronized void add(SequenceMemory sequence, ExpertId id) {
        counts.computeIfAbsent(sequence, _ -> new HashMap<>()).merge(id, 1, Integer::sum);
    }

    /** The counts since the last call for this sequence. */
    public synchronized Map<ExpertId, Integer> take(SequenceMemory sequence) {
        return Objects.requireNonNullElse(counts.remove(sequence), Map.of());
    }
}
