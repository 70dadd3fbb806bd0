package shoal.codec.base;

/** Estimates of a wait, as people read them. */
public final class TimeLeft {
    private TimeLeft() {}

    /** Such as "about 3 min left". It is coarse, since the estimate is, and so that it seldom changes. */
    public static String text(long seconds) {
        long minutes = Math.ceilDiv(seconds, 60);
        return "about "
                + (seconds <= 90
                        ? Math.max(1, Math.ceilDiv(seconds, 5)) * 5 + " s"
                        : minutes < 100 ? minutes + " min" : Math.round(minutes / 60.0) + " h")
                + " left";
    }
}
