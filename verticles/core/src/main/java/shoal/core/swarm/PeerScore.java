package shoal.core.swarm;

import java.time.Duration;
import java.util.Arrays;
import shoal.codec.base.Backoff;

/**
 * A download's measurements of one source: rate, delay and failures. They determine its request window and its backoff.
 * The units are bytes and nanoseconds.
 */
public final class PeerScore {
    /** Below this a delay is the machines' own scheduling, and the window has to cover it anyway. */
    static final long MIN_DELAY_NANOS = 10_000_000L;

    /** A source within this delay is on the same machine or network. */
    private static final long NEAR_NANOS = 2_000_000L;

    /**
     * A nearby but busy machine may take this long to answer. The window covers that time, up to a byte limit, or a
     * small window would lower the rate and shrink further.
     */
    private static final long BUSY_NANOS = 50_000_000L;

    private static final long BUSY_BYTES = 6 << 20;

    /**
     * The window in bandwidth-delay products: one in flight, one in the routers' queues, one for retransmissions, and
     * one for growth.
     */
    private static final int PATHS_AHEAD = 4;

    private static final int ROUNDS = 8;
    private static final double RATE_MEMORY_NANOS = 1e9;
    private static final Backoff BACKOFF = Backoff.of(Duration.ofSeconds(1), Duration.ofSeconds(64));

    private final double[] rounds = new double[ROUNDS];
    private int nextRound;
    private long roundStartNanos;
    private long roundBytes;

    private double recentBytes; // This decays over time; see RATE_MEMORY_NANOS.
    private long recentNanos;
    private long firstByteNanos = Long.MIN_VALUE;
    private long delayNanos = Long.MAX_VALUE;
    private long bytes;
    private double gapNanos;
    private double gapDeviationNanos;
    private int failures;
    private long backoffUntilNanos = Long.MIN_VALUE;

    /** Starts a new measurement when a request follows an idle time, which must not count as slowness. */
    void busy(long nowNanos) {
        roundStartNanos = nowNanos;
        roundBytes = 0;
    }

    /** Discards the measured rate, and resets the window to that of a new source. */
    void measureAnew() {
        Arrays.fill(rounds, 0);
    }

    /** Records the arrival of requested bytes. */
    void received(long count, long nowNanos) {
        if (firstByteNanos == Long.MIN_VALUE) {
            firstByteNanos = nowNanos;
            recentNanos = nowNanos;
        }
        recentBytes = recentBytes * forgotten(nowNanos) + count;
        recentNanos = nowNanos;
        bytes += count;
        roundBytes += count;
        failures = 0;
        long round = nowNanos - roundStartNanos;
        if (round >= Math.max(delay(), MIN_DELAY_NANOS)) {
            rounds[nextRound] = roundBytes * 1e9 / round;
            nextRound = (nextRound + 1) % ROUNDS;
            roundStartNanos = nowNanos;
            roundBytes = 0;
        }
    }

    /** Records a gap during which the source owed data and sent none. */
    void gap(long nanos) {
        if (gapNanos == 0) {
            gapNanos = nanos;
            gapDeviationNanos = nanos / 2.0;
            return;
        }
        gapDeviationNanos += (Math.abs(nanos - gapNanos) - gapDeviationNanos) / 8;
        gapNanos += (nanos - gapNanos) / 8;
    }

    /** Returns a bound on nearly all gaps, computed like TCP's timeout (RFC 6298), or 0 if none was seen. */
    double longGapNanos() {
        return gapNanos + 4 * gapDeviationNanos;
    }

    /**
     * Records the time from a request to its first block. That includes queueing, so the minimum is the path's delay.
     */
    void answeredAfter(long nanos) {
        delayNanos = Math.min(delayNanos, Math.max(0, nanos));
    }

    /** Records a timeout or refusal. The backoff doubles each time, from 1 s to 64 s. */
    void failed(long nowNanos) {
        backoffUntilNanos = nowNanos + BACKOFF.nanos(failures);
        failures++;
    }

    /** Returns the number of failures since data last arrived. */
    public int failures() {
        return failures;
    }

    public long backoffUntilNanos() {
        return backoffUntilNanos;
    }

    public boolean mayBeAsked(long nowNanos) {
        return nowNanos >= backoffUntilNanos;
    }

    /** Bytes received in all. */
    public long bytes() {
        return bytes;
    }

    public boolean measured() {
        return bytes > 0;
    }

    /** Least time from request to first block; 0 if unknown. */
    public long delay() {
        return delayNanos == Long.MAX_VALUE ? 0 : delayNanos;
    }

    /** Returns the recent bytes per second, which decays while nothing arrives, or 0 if nothing ever did. */
    public double rate(long nowNanos) {
        if (!measured()) {
            return 0;
        }
        double seen = nowNanos - firstByteNanos + Math.max(delay(), MIN_DELAY_NANOS);
        double memory = RATE_MEMORY_NANOS * (1 - Math.exp(-seen / RATE_MEMORY_NANOS));
        return recentBytes * forgotten(nowNanos) / memory * 1e9;
    }

    /**
     * Returns the request window in bytes: four times the bandwidth-delay product at the best recent rate, so that the
     * source never waits and a window-limited rate can grow. A larger window would only queue at the source. For a
     * nearby source it covers at least a busy machine's delay. It is at least half of first, all of first before any
     * measurement, and one piece after a failure.
     */
    public long window(long first, long max, long piece) {
        if (failures > 0) {
            return piece;
        }
        double best = bestRate();
        double path = PATHS_AHEAD * best * Math.max(delay(), MIN_DELAY_NANOS) / 1e9;
        if (delay() < NEAR_NANOS) {
            path = Math.max(path, Math.min(2 * best * BUSY_NANOS / 1e9, BUSY_BYTES));
        }
        double least = best == 0 ? first : Math.max(piece, first / 2);
        return (long) Math.min(Math.max(max, piece), Math.max(least, path));
    }

    /** Bytes per second in the best of the last rounds, however long ago they were. 0 if there was none. */
    double bestRate() {
        double best = 0;
        for (double rate : rounds) {
            best = Math.max(best, rate);
        }
        return best;
    }

    private double forgotten(long nowNanos) {
        return Math.exp(-(nowNanos - recentNanos) / RATE_MEMORY_NANOS);
    }
}
