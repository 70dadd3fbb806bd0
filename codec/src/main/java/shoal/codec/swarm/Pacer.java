package shoal.codec.swarm;

import java.util.Arrays;
import shoal.codec.metainfo.Pieces;

/**
 * Spaces the requests to one source so that its answers form no queue on the way. Like LEDBAT (RFC 6817), it takes the least delay
 * for that of the empty path, and steers a window by what comes on top. It measures at the receiver, from a request to the last byte
 * of its answer, so it works with a source of any version, and also yields to that source's disk and processor.
 *
 * <p>One block takes 6.5 ms at 20 Mbit/s, so whole blocks are too coarse a window. Requests are therefore spread over the delay, which
 * keeps a fraction of a block in flight on average.
 */
final class Pacer {
    /** A ping waits for this, and for the one block whose own time is part of the least delay. */
    private static final long TARGET_NANOS = 2_500_000L;

    private static final double LEAST_WINDOW = Pieces.BLOCK_SIZE / 2.0;
    private static final double MOST_WINDOW = 4 << 20;
    private static final int REQUESTS_PER_WINDOW = 4;

    /** An answer comes in one burst, so a request is for no more than the line carries in this time. */
    private static final double BURST_NANOS = 1_000_000;

    /** A window shows its effect a round trip later, and would swing if it made up for all of its error at once. */
    private static final double GAIN = 0.4;

    /** In one round trip. A shaper lets a burst pass without delay, which faster growth would take for a faster line. */
    private static final double MOST_GROWTH = 0.125;

    private static final double MOST_SHRINKING = 0.5;

    /** A queue delays all answers, and a busy thread only some. So the window shrinks only if so many in a row are late. */
    private static final int SAMPLES = 4;

    /** The least delay is of this period and the one before, since a path can change. */
    private static final long PERIOD_NANOS = 300_000_000_000L;

    /** Timers are late by about this much, and the requests catch up. */
    private static final long LATE_NANOS = 1_000_000L;

    private static final long LONGEST_PAUSE_NANOS = 250_000_000L;

    private final long[] samples = new long[SAMPLES];
    private int nextSample;
    private long delayNanos;
    private long leastNanos = Long.MAX_VALUE;
    private long leastBeforeNanos = Long.MAX_VALUE;
    private long periodEndsNanos;
    /** A period begins with one block on an empty path, or its least delay would include the own queue. */
    private boolean probing = true;

    private double window = Pieces.BLOCK_SIZE;
    private long nextNanos;

    Pacer(long nowNanos) {
        Arrays.fill(samples, Long.MAX_VALUE);
        periodEndsNanos = nowNanos + PERIOD_NANOS;
        nextNanos = nowNanos;
    }

    long windowBytes() {
        return (long) window;
    }

    /** When the next request may go; {@link Long#MAX_VALUE} if an answer has to come first. */
    long freeAtNanos(long bytesInFlight) {
        return bytesInFlight >= (probing ? 1 : window) ? Long.MAX_VALUE : nextNanos;
    }

    int blocksPerRequest() {
        double requests = Math.max(REQUESTS_PER_WINDOW, delayNanos / BURST_NANOS);
        return probing ? 1 : Math.max(1, (int) (window / requests / Pieces.BLOCK_SIZE));
    }

    void requested(long bytes, long nowNanos) {
        nextNanos = Math.max(nextNanos, nowNanos - LATE_NANOS)
                + Math.min(LONGEST_PAUSE_NANOS, (long) (delayNanos * (bytes / window)));
    }

    /** @param alone whether nothing else was in flight when it was requested */
    void answered(long bytes, long tookNanos, boolean alone, long nowNanos) {
        probing &= !alone;
        if (nowNanos >= periodEndsNanos) {
            periodEndsNanos = nowNanos + PERIOD_NANOS;
            leastBeforeNanos = leastNanos;
            leastNanos = Long.MAX_VALUE;
            probing = true;
        }
        leastNanos = Math.min(leastNanos, tookNanos);
        samples[nextSample] = tookNanos;
        nextSample = (nextSample + 1) % SAMPLES;
        long wanted = Math.min(leastNanos, leastBeforeNanos) + TARGET_NANOS;
        delayNanos = Math.clamp(
                tookNanos, 1, Math.max(wanted, Arrays.stream(samples).min().orElseThrow()));
        double change = Math.clamp(GAIN * ((double) wanted / delayNanos - 1), -MOST_SHRINKING, MOST_GROWTH);
        window = Math.clamp(window + change * Math.min(bytes, window), LEAST_WINDOW, MOST_WINDOW);
    }
}
