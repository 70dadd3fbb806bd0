package shoal.core.scheduling;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The prefix cache: finished sequences whose KV pages stay for later prompts. Eviction is GreedyDual (Young, 1994), with the pages
 * that only this sequence holds as its cost. So a conversation's earlier turns go first, and a long conversation outlives many small
 * requests, but not forever.
 */
final class PrefixCache {
    /** The value of {@link #floor} when each was last used. */
    private final Map<Sequence, Long> usedAt = new LinkedHashMap<>();

    /** The highest worth that was evicted. It rises, which ages all that are not used. */
    private long floor;

    int size() {
        return usedAt.size();
    }

    List<Sequence> all() {
        return List.copyOf(usedAt.keySet());
    }

    void add(Sequence sequence) {
        usedAt.put(sequence, floor);
    }

    boolean contains(Sequence sequence) {
        return usedAt.containsKey(sequence);
    }

    boolean remove(Sequence sequence) {
        return usedAt.remove(sequence) != null;
    }

    /**
     * Removes the one of least worth.
     *
     * @param mostPages sequences with more pages of their own stay
     * @return null if all others must stay or are about to be forked
     */
    @Nullable Sequence evict(@Nullable Sequence spared, int mostPages) {
        Sequence victim = null;
        long least = Long.MAX_VALUE;
        for (Map.Entry<Sequence, Long> entry : usedAt.entrySet()) {
            Sequence sequence = entry.getKey();
            int own = KvPagePool.unshared(sequence.pages, 0);
            long worth = entry.getValue() + own;
            if (sequence != spared && sequence.children == 0 && own <= mostPages && worth < least) {
                victim = sequence;
                least = worth;
            }
        }
        if (victim != null) {
            usedAt.remove(victim);
            floor = Math.max(floor, least);
        }
        return victim;
    }
}
