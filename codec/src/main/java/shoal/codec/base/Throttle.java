package shoal.codec.base;

import java.util.LinkedHashMap;

/** Limits how often each key may act, with a burst after a pause. It remembers a bounded number of keys, and forgets the idlest. */
public final class Throttle<K> {
    private static final int MAX_KEYS = 16_384;

    private final long costNanos;
    private final long burstNanos;
    private final LinkedHashMap<K, Long> paidUntilNanos = new LinkedHashMap<>(16, 0.75f, true);

    public Throttle(double perSecond, int burst) {
        costNanos = (long) (1e9 / perSecond);
        burstNanos = costNanos * burst;
    }

    /** Counts one act, unless it is beyond the rate. */
    public boolean allows(K key, long nowNanos) {
        long until = Math.max(nowNanos, paidUntilNanos.getOrDefault(key, nowNanos)) + costNanos;
        if (until - nowNanos > burstNanos) {
            return false;
        }
        paidUntilNanos.put(key, until);
        if (paidUntilNanos.size() > MAX_KEYS) {
            paidUntilNanos.pollFirstEntry();
        }
        return true;
    }
}
