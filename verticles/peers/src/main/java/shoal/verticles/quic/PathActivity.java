package shoal.verticles.quic;

/**
 * Tells a link that work depends on from one that carries only a heartbeat each second. A link is busy while packets keep coming, as they
 * do for a serving node's heartbeats and for QUIC's retransmissions.
 */
final class PathActivity {
    /** Twice the interval of a serving node's heartbeats. */
    private static final long GAP_NANOS = 200_000_000;

    /** Longer than a gap, so that two exchanges that happen to follow each other do not count. */
    private static final long EXCHANGE_NANOS = 250_000_000;

    /** The last packet of an exchange gets no reply, so the first of the next one is already the second in a row. */
    private static final int MOST_UNANSWERED = 3;

    private long lastNanos = Long.MIN_VALUE / 2;
    private long sinceNanos;
    private int unanswered;

    void note(boolean wasSent, long nowNanos) {
        sinceNanos = nowNanos - lastNanos > GAP_NANOS ? nowNanos : sinceNanos;
        lastNanos = nowNanos;
        unanswered = wasSent ? unanswered + 1 : 0;
    }

    boolean isBusy() {
        return lastNanos - sinceNanos >= EXCHANGE_NANOS;
    }

    boolean isUnanswered() {
        return unanswered > MOST_UNANSWERED;
    }
}
