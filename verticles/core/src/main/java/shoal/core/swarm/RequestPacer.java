package shoal.core.swarm;

import java.util.ArrayDeque;
import java.util.Arrays;
import shoal.codec.metainfo.Pieces;

/**
 * Spaces the requests to one source so that its answers form no queue on the way. Like LEDBAT (RFC 6817), it takes the least delay
 * for that of the empty path, and steers a window by what comes on top. It measures at the receiver, from a request to the last byte
 * of its answer, so it works with a source of any version, and also yields to that source's disk and processor.
 *
 * <p>One block takes 6.5 ms at 20 Mbit/s, so whole blocks are too coarse a window. Requests are therefore spread over the delay, which
 * keeps a fraction of a block in flight on average.
 *
 * <p>On Wi-Fi a late packet holds up those behind it, so under any load the jitter looks like a standing queue. Blocks that travel alone
 * tell the two apart: jitter makes their delays differ from one to the next (as in RFC 3550, section 6.4.1), and a queue does not.
 */
final class RequestPacer {
    /** A ping waits for this, and for the one block whose own time is part of the least delay. */
    private static final long TARGET_NANOS = 2_500_000L;

    /** Under load nearly every answer meets the worst jitter, which is several times the usual difference between two. */
    private static final int TARGET_JITTERS = 10;

    /** Timers, and the blocks of other paced transfers, make so much. */
    private static final long NO_JITTER_NANOS = 500_000;

    private static final long MOST_TARGET_NANOS = 40_000_000L;
    private static final int JITTER_SAMPLES = 24;

    /** So many blocks travel alone, at first and then after so many round trips. They also keep the own queue out of the least delay. */
    private static final int FIRST_PROBES = 8;

    private static final int PROBES = 4;
    private static final int ROUNDS_BETWEEN_PROBES = 160;

    private static final double LEAST_WINDOW = Pieces.BLOCK_SIZE / 2.0;
    private static final double MOST_WINDOW = 4 << 20;
    private static final int REQUESTS_PER_WINDOW = 4;

    /** An answer comes in one burst, so a request is for no more than the line carries in this time. */
    private static final double BURST_NANOS = 1_000_000;

    /** A window shows its effect a round trip later, and would swing if it made up for all of its error at once. */
    private static final double GAIN = 0.4;

    /** In one round trip. A shaper lets a burst pass without delay, which faster growth would take for a faster line. A larger target
     * bears more. It needs more too, since a source that seldom gets its processor gives few round trips. */
    private static final double MOST_GROWTH = 0.125;

    private static final double MOST_SHRINKING = 0.5;

    /** A queue delays all answers, and a busy thread only some. So the window shrinks only if so many in a row are late. */
    private static final int SAMPLES = 4;

    /** The least delay is of this period and the one before, since a path can change. */
    private static final long PERIOD_NANOS = 60_000_000_000L;

    /** Timers are late by about this much, and the requests catch up. */
    private static final long LATE_NANOS = 1_000_000L;

    private static final long LONGEST_PAUSE_NANOS = 250_000_000L;

    private final long[] samples = new long[SAMPLES];
    private int nextSample;
    private long delayNanos;
    private long leastNanos = Long.MAX_VALUE;
    private long leastBeforeNanos = Long.MAX_VALUE;
    private long periodEndsNanos;
    private final ArrayDeque<Long> jitters = new ArrayDeque<>();
    private long targetNanos = TARGET_NANOS;

    /** The delay of the last answer if that was a block alone, and else 0. */
    private long loneNanos;

    private long lateSinceNanos = Long.MAX_VALUE;
    private int probes = FIRST_PROBES;
    private double rounds;

    private double window = Pieces.BLOCK_SIZE;
    private long nextNanos;

    RequestPacer(long nowNanos) {
        Arrays.fill(samples, Long.MAX_VALUE);
        periodEndsNanos = nowNanos + PERIOD_NANOS;
        nextNanos = nowNanos;
    }

    long windowBytes() {
        return (long) window;
    }

    /** When the next request may go; {@link Long#MAX_VALUE} if an answer has to come first. */
    long freeAtNanos(long bytesInFlight) {
        return bytesInFlight >= (probes > 0 ? 1 : window) ? Long.MAX_VALUE : nextNanos;
    }

    int blocksPerRequest() {
        double requests = Math.max(REQUESTS_PER_WINDOW, delayNanos / BURST_NANOS);
        return probes > 0 ? 1 : Math.max(1, (int) (window / requests / Pieces.BLOCK_SIZE));
    }

    void requested(long bytes, long nowNanos) {
        nextNanos = Math.max(nextNanos, nowNanos - LATE_NANOS)
                + Math.min(LONGEST_PAUSE_NANOS, (long) (delayNanos * (bytes / window)));
    }

    /** @param alone whether nothing else was in flight when it was requested */
    void answered(long bytes, long tookNanos, boolean alone, long nowNanos) {
        probe(bytes, alone && bytes <= Pieces.BLOCK_SIZE ? tookNanos : 0);
        if (nowNanos >= periodEndsNanos) {
            periodEndsNanos = nowNanos + PERIOD_NANOS;
            leastBeforeNanos = leastNanos;
            leastNanos = Long.MAX_VALUE;
        }
        leastNanos = Math.min(leastNanos, tookNanos);
        samples[nextSample] = tookNanos;
        nextSample = (nextSample + 1) % SAMPLES;
        long wanted = Math.min(leastNanos, leastBeforeNanos) + targetNanos;
        lateSinceNanos = tookNanos <= wanted ? Long.MAX_VALUE : Math.min(lateSinceNanos, nowNanos);
        // The answers behind a lost packet, a stall or a source without a processor are all late, but come in one
        // burst.
        // Only a queue also delays what is requested after that.
        boolean isQueued = lateSinceNanos <= nowNanos - Math.max(tookNanos, targetNanos - TARGET_NANOS);
        if (tookNanos > wanted && !isQueued) {
            return;
        }
        delayNanos = Math.clamp(
                tookNanos, 1, Math.max(wanted, Arrays.stream(samples).min().orElseThrow()));
        double mostGrowth = probes > 0 ? 0 : Math.min(1, MOST_GROWTH * targetNanos / TARGET_NANOS);
        double change = Math.clamp(GAIN * ((double) wanted / delayNanos - 1), -MOST_SHRINKING, mostGrowth);
        window = Math.clamp(window + change * Math.min(bytes, window), LEAST_WINDOW, MOST_WINDOW);
    }

    /** @param lone as {@link #loneNanos} */
    private void probe(long bytes, long lone) {
        if (lone > 0 && loneNanos > 0) {
            jitters.add(Math.abs(lone - loneNanos));
            if (jitters.size() > JITTER_SAMPLES) {
                jitters.remove();
            }

            long median = jitters.stream().sorted().toList().get(jitters.size() / 2);
            targetNanos = Math.clamp(TARGET_JITTERS * (median - NO_JITTER_NANOS), TARGET_NANOS, MOST_TARGET_NANOS);
        }
        loneNanos = lone;
        rounds += bytes / window;
        if (rounds >= ROUNDS_BETWEEN_PROBES) {
            rounds = 0;
            probes = PROBES;
        } else if (lone > 0 && probes > 0) {
            probes--;
        }
    }
}
