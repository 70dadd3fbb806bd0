package shoal.bridge.expert;

/**
 * How likely a guess must be to be fetched. While the source is mostly idle, a wrong guess costs little. Once it is busy all the time, each
 * wrong guess delays an expert that a token waits for. Used under the cache's lock.
 */
final class PrefetchThreshold {
    private static final float WHEN_IDLE = 0.1f;
    private static final float WHEN_BUSY = 0.7f;
    private static final long WINDOW_NANOS = 100_000_000;

    private int reads;
    private long windowStart = System.nanoTime();
    private long lastChange = windowStart;
    private long busyNanos;
    private float busyShare;

    void began(long nowNanos) {
        advance(nowNanos);
        reads++;
    }

    void ended(long nowNanos) {
        advance(nowNanos);
        reads--;
    }

    float leastChance() {
        return WHEN_IDLE + (WHEN_BUSY - WHEN_IDLE) * busyShare * busyShare;
    }

    private void advance(long nowNanos) {
        busyNanos += reads > 0 ? nowNanos - lastChange : 0;
        lastChange = nowNanos;
        if (nowNanos - windowStart >= WINDOW_NANOS) {
            busyShare = (busyShare + (float) busyNanos / (nowNanos - windowStart)) / 2;
            windowStart = nowNanos;
            busyNanos = 0;
        }
    }
}
