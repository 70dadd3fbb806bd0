package shoal.core.relay;

/**
 * Measures what one path carries, since round trips cannot tell a cable from idle Wi-Fi. A run sends bursts of padding, each ended by a probe whose answer
 * lets the next one go. A shorter train would pass a shaper or a radio's aggregation at any rate.
 */
final class PathRate {
    static final int BURST_BYTES = 16 * 1400;

    /** So many fit a socket's default buffer. A path's round trip thus bounds its result, which favours the quicker of two wide paths. */
    private static final int BURSTS_IN_FLIGHT = 6;

    private static final int BURSTS = 96;
    private static final long LONGEST_RUN_NANOS = 400_000_000L;

    /** The best of a few runs counts, since cold code and other traffic only ever slow one down. Then the result stands, so no choice flaps. */
    private static final int[] PAUSE_SECONDS = {0, 1, 3, 10, 30, 120};

    private long dueNanos = Long.MIN_VALUE;
    private long begunNanos;
    private boolean isRunning;
    private int runs;
    private int sent;
    private int answered;
    private long bytesPerSecond;

    /** 0 until a run has had an answer. */
    long bytesPerSecond() {
        return bytesPerSecond;
    }

    boolean isRunning() {
        return isRunning;
    }

    boolean isDue(long now) {
        return now >= dueNanos;
    }

    long deadlineNanos() {
        return isRunning ? begunNanos + LONGEST_RUN_NANOS : Long.MAX_VALUE;
    }

    void begin(long now) {
        isRunning = true;
        begunNanos = now;
        sent = 0;
        answered = 0;
    }

    /** Whether another burst is to be sent now. */
    boolean takeBurst() {
        boolean may = isRunning && sent < Math.min(BURSTS, answered + BURSTS_IN_FLIGHT);
        sent += may ? 1 : 0;
        return may;
    }

    void answered() {
        answered++;
    }

    /** A run does not wait for its last bursts, or one lost probe would spoil it. */
    void endIfDue(long now) {
        if (isRunning && (answered > BURSTS - BURSTS_IN_FLIGHT || now >= deadlineNanos())) {
            isRunning = false;
            bytesPerSecond =
                    Math.max(bytesPerSecond, 1_000_000_000L * answered * BURST_BYTES / Math.max(1, now - begunNanos));
            dueNanos = runs < PAUSE_SECONDS.length ? now + 1_000_000_000L * PAUSE_SECONDS[runs++] : Long.MAX_VALUE;
        }
    }
}
