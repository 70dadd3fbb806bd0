package shoal.core.group;

/**
 * Finds a link's rate in one or two tenths of a second. Bursts go one at a time, and double until three in a row take long enough to be timed.
 * The better of the last two counts. Those before them open TCP's window, and use up what a shaper lets through at once.
 */
public final class Bursts {
    public static final int MOST_BYTES = 8 << 20;
    /** A whole measurement sends four times as much.  */
    private static final int LAST_BYTES = 2 << 20;

    private static final int FIRST_BYTES = 32 << 10;

    /** This is long beside a local round trip, and it is about all that another packet waits behind a burst. */
    private static final long LONG_NANOS = 20_000_000;

    private int bytes = FIRST_BYTES;
    private int timed;

    /** The quickest burst's time, which on a fast link is hardly more than a round trip. */
    private long roundTripNanos = Long.MAX_VALUE;

    private long leastNanos = Long.MAX_VALUE;

    /** The size of the next burst; 0 once the rate is known. */
    public int nextBytes() {
        return timed == 3 ? 0 : bytes;
    }

    /** @param nanos from the burst's first byte until the other end had confirmed its last */
    public void took(long nanos) {
        roundTripNanos = Math.min(roundTripNanos, nanos);
        if (nanos < LONG_NANOS && bytes < LAST_BYTES) {
            // If the one before took long, a thread had stalled.
            bytes *= 2;
            timed = 0;
        } else {
            leastNanos = timed++ == 0 ? Long.MAX_VALUE : Math.clamp(nanos, 1, leastNanos);
        }
    }

    /** With the packets' headers, as an adapter's rate is told. */
    public long bitsPerSecond() {
        long nanos = leastNanos - (leastNanos < LONG_NANOS ? Math.min(roundTripNanos, leastNanos / 4) : 0);
        return Math.max(1, Math.round(TensorParallelCostModel.FRAMING * Byte.SIZE * 1e9 * bytes / nanos));
    }
}
