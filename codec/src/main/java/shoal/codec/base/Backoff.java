package shoal.codec.base;

import java.time.Duration;

/** Exponential backoff: a pause that doubles with each failure, up to a longest one. Its user counts the failures. */
public record Backoff(long firstNanos, long longestNanos) {
    public static Backoff of(Duration first, Duration longest) {
        return new Backoff(first.toNanos(), longest.toNanos());
    }

    /** @param earlierFailures 0 for the pause after the first failure */
    public long nanos(int earlierFailures) {
        int doublings = Math.max(0, earlierFailures);
        boolean overflows = doublings >= Long.numberOfLeadingZeros(firstNanos);
        return overflows ? longestNanos : Math.min(longestNanos, firstNanos << doublings);
    }
}
