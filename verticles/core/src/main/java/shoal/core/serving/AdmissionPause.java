package shoal.core.serving;

import java.time.Duration;

/**
 * Makes an idle moment for a change that running answers must not see, where a steady stream of requests leaves none. New requests then wait
 * until the running ones have ended.
 */
final class AdmissionPause {
    /** Most swarms pause by themselves within this time, and then no request has to wait. */
    static final Duration PATIENCE = Duration.ofMinutes(3);

    /** One endless answer must not stop all others, so a pause ends after this time. Each further one is twice as long, so one succeeds. */
    static final Duration FIRST_PAUSE = Duration.ofMinutes(1);

    private static final Duration LONGEST_PAUSE = Duration.ofHours(1);

    private boolean holds;
    private long pauseNanos = FIRST_PAUSE.toNanos();
    private long deadlineNanos = Long.MAX_VALUE;

    /** @param isDue whether a change waits for an idle moment */
    void review(boolean isDue, long nowNanos) {
        if (!isDue) {
            holds = false;
            pauseNanos = FIRST_PAUSE.toNanos();
            deadlineNanos = Long.MAX_VALUE;
        } else if (deadlineNanos == Long.MAX_VALUE) {
            deadlineNanos = nowNanos + PATIENCE.toNanos();
        } else if (nowNanos >= deadlineNanos) {
            holds = !holds;
            deadlineNanos = nowNanos + (holds ? pauseNanos : PATIENCE.toNanos());
            pauseNanos = holds ? Math.min(2 * pauseNanos, LONGEST_PAUSE.toNanos()) : pauseNanos;
        }
    }

    /** Whether new requests wait now. */
    boolean holds() {
        return holds;
    }

    long deadlineNanos() {
        return deadlineNanos;
    }
}
