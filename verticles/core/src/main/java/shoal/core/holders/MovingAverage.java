package shoal.core.holders;

/** A running mean of a cost. When it is old, the first guess counts again if that is lower, so that a slow moment is not held against a source forever. */
final class MovingAverage {
    /** A slow source is tried again after this many times its cost, within the bounds below. */
    private static final int STALE_AFTER_COSTS = 100;

    private static final long LEAST_FRESH_NANOS = 1_000_000_000L;
    private static final long MOST_FRESH_NANOS = 10_000_000_000L;
    private static final double WEIGHT = 0.2;

    /** The first reads of a source meet cold code and a new connection, so the best of these counts. */
    private static final int FIRST_SAMPLES = 4;

    private double mean = Double.POSITIVE_INFINITY;
    private int samples;
    private long freshUntilNanos;

    double or(double guess, long nowNanos) {
        return samples < FIRST_SAMPLES || nowNanos - freshUntilNanos > 0 ? Math.min(mean, guess) : mean;
    }

    /** @param tookNanos how long the measurement took */
    void add(double value, long tookNanos, long nowNanos) {
        if (samples == FIRST_SAMPLES && nowNanos - freshUntilNanos > 0) {
            samples = 1;
            mean = value;
        } else if (samples < FIRST_SAMPLES) {
            samples++;
            mean = Math.min(mean, value);
        } else {
            mean += WEIGHT * (value - mean);
        }
        freshUntilNanos = nowNanos + Math.clamp(STALE_AFTER_COSTS * tookNanos, LEAST_FRESH_NANOS, MOST_FRESH_NANOS);
    }
}
