package shoal.core.scheduling;

/** The limits on which a machine's request queue and its coordinator's must agree, so that the one passes on what the other takes. */
public final class QueueLimits {
    /** A chat program sends up to so many requests at once, for a title and the like. */
    public static final int FEW = 4;

    /** From so many requests at once, their throughput counts for more than the wait of each. */
    public static final int CROWD = 2 * FEW;

    /** A full queue has so many more places for users with few requests, so that another user cannot lock them out. */
    public static final int RESERVE = 64;

    private QueueLimits() {}
}
