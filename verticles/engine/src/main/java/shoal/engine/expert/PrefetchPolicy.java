package shoal.engine.expert;

/**
 * Decides which guesses are fetched. While the source is mostly idle, a wrong guess costs little. Once it is busy all the time, each
 * wrong guess delays an expert that a token waits for. Used under the cache's lock.
 */
final class PrefetchPolicy {
    private static final float WHEN_IDLE = 0.1f;
    private static final float WHEN_BUSY = 0.7f;
    private static final long WINDOW_NANOS = 100_000_000;

    private static final int GRADES = 10;
    private static final float MEMORY = 1f / 128;

    /**
     * How often guesses of each stated chance came true for experts that were not in memory. That is less than stated, since an expert is
     * absent for being rarely chosen.
     */
    private final float[] cameTrue = new float[GRADES];

    private int reads;
    private long windowStart = System.nanoTime();
    private long lastChange = windowStart;
    private long busyNanos;
    private float busyShare;

    PrefetchPolicy() {
        for (int grade = 0; grade < GRADES; grade++) {
            cameTrue[grade] = (grade + 0.5f) / GRADES;
        }
    }

    void judged(float statedChance, boolean right) {
        cameTrue[grade(statedChance)] += MEMORY * ((right ? 1 : 0) - cameTrue[grade(statedChance)]);
    }

    private static int grade(float chance) {
        return Math.clamp((int) (chance * GRADES), 0, GRADES - 1);
    }

    void began(long nowNanos) {
        advance(nowNanos);
        reads++;
    }

    void ended(long nowNanos) {
        advance(nowNanos);
        reads--;
    }

    boolean pays(float statedChance) {
        return cameTrue[grade(statedChance)] >= WHEN_IDLE + (WHEN_BUSY - WHEN_IDLE) * busyShare * busyShare;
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
