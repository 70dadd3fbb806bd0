package shoal.core.scheduling;

import java.util.NavigableMap;
import java.util.TreeMap;

/** A multiset of integers that knows its maximum. */
final class IntMultiset {
    private final NavigableMap<Integer, Integer> counts = new TreeMap<>();

    void add(int value) {
        counts.merge(value, 1, Integer::sum);
    }

    /** Removes one occurrence, if there is any. */
    void remove(int value) {
        counts.computeIfPresent(value, (_, count) -> count == 1 ? null : count - 1);
    }

    /** 0 if there are none. */
    int max() {
        return counts.isEmpty() ? 0 : counts.lastKey();
    }
}
