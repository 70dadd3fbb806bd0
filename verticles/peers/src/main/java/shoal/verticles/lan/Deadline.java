package shoal.verticles.lan;

import java.io.InterruptedIOException;
import java.time.Duration;

/** The moment at which a series of blocking calls gives up, on the scale of {@link System#nanoTime}. */
record Deadline(long nanos) {
    static Deadline after(Duration timeout) {
        return new Deadline(System.nanoTime() + timeout.toNanos());
    }

    boolean hasPassed() {
        return nanos - System.nanoTime() <= 0;
    }

    /** At least 1, because a socket takes a timeout of 0 for none. */
    int millisLeft() {
        return Math.clamp(Math.ceilDiv(nanos - System.nanoTime(), 1_000_000), 1, Integer.MAX_VALUE);
    }

    /** The moment at which this share of the remaining time has passed. */
    Deadline share(double fraction) {
        long now = System.nanoTime();
        return new Deadline(now + (long) ((nanos - now) * fraction));
    }

    /** Restores the thread's interrupt flag, and returns the exception to throw. */
    static InterruptedIOException interrupted() {
        Thread.currentThread().interrupt();
        return new InterruptedIOException("interrupted");
    }
}
