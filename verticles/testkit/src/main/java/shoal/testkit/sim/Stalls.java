package shoal.testkit.sim;

/** A radio that scans other channels carries nothing for a moment, and then delivers what has waited. Simulated and emulated links do that alike. */
public final class Stalls {
    private static final long NANOS = 300_000_000L;
    private static final long EVERY_NANOS = 7_000_000_000L;

    private Stalls() {}

    /** When a packet passes that is due at this time. */
    public static long passesAt(long nanos) {
        long left = Math.floorMod(-nanos, EVERY_NANOS);
        return left < NANOS ? nanos + left : nanos;
    }
}
