package shoal.core.lifecycle;

/**
 * What one machine's clients want of a model. Times are spans, since machines share no clock.
 *
 * @param running the admitted requests
 * @param waitedMillis of the request that has waited longest; negative if none waits
 * @param idleMillis since the last request began or ended; negative if none has
 * @param keepMillis the keep-alive that holds since then, {@link #FOREVER} or {@link #UNSAID}
 */
public record Demand(int running, long waitedMillis, long idleMillis, long keepMillis) {
    public static final long UNSAID = -1;

    /** About 70 years, so that a deadline in nanoseconds does not overflow. */
    public static final long FOREVER = 1L << 41;

    /** How long a model stays for which nobody has named a time. */
    public static final long USUAL_KEEP_MILLIS = 300_000;
}
