package shoal.core.prefix;

/**
 * Decides from measured times whether another machine should prefill a prompt.
 *
 * @param tokens that the other machine would prefill, from the first one on
 * @param held how many of these this machine has computed already
 * @param bytes that would travel
 */
public record PrefillChoice(
        int tokens,
        int held,
        double localNanosPerToken,
        double remoteNanosPerToken,
        long bytes,
        double bytesPerSecond,
        long roundTripNanos) {
    /** Measurements are short and noisy, so the other machine must promise to need at most this share of the time. */
    private static final double MARGIN = 0.75;

    /** Times are measured at the start of a prompt. For the deadline, attention adds as much again every so many positions. */
    private static final double DEPTH_OF_DOUBLING = 1024;

    private static final long GRACE_NANOS = 1_000_000_000;

    public long localNanos() {
        return (long) (Math.max(0, tokens - held) * localNanosPerToken);
    }

    /** Layers travel while later ones are computed, so the slower of the two decides. A tenth of the other is taken not to overlap. */
    public long remoteNanos() {
        double compute = tokens * remoteNanosPerToken;
        double transfer = bytes * 1e9 / Math.max(1, bytesPerSecond);
        return (long) (roundTripNanos + Math.max(compute, transfer) + Math.min(compute, transfer) / 10);
    }

    public boolean isRemoteCheaper() {
        return remoteNanos() < MARGIN * localNanos();
    }

    /** How long after the request the first positions must be here: by then this machine would have prefilled them itself. */
    public long deadlineNanos(int positions) {
        double share = (double) positions / tokens;
        return GRACE_NANOS + (long) (share * localNanos() * (1 + positions / 2.0 / DEPTH_OF_DOUBLING));
    }
}
