package shoal.codec.base;

import java.util.HashMap;
import java.util.Map;

/** Counts places that are taken, in all and by key. */
public final class Quota<K> {
    private final int total;
    private final int perKey;
    private final Map<K, Integer> taken = new HashMap<>();
    private int sum;

    public Quota(int total, int perKey) {
        this.total = total;
        this.perKey = perKey;
    }

    /** Takes a place if both limits allow it. */
    public boolean take(K key) {
        if (isFull() || taken.getOrDefault(key, 0) >= perKey) {
            return false;
        }
        taken.merge(key, 1, Integer::sum);
        sum++;
        return true;
    }

    /** Gives back a place that {@link #take} has granted. */
    public void release(K key) {
        taken.compute(key, (_, count) -> count == null || count == 1 ? null : count - 1);
        sum--;
    }

    /** Returns whether all places are taken, for any requester. */
    public boolean isFull() {
        return sum >= total;
    }
}
