package shoal.verticles.web;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.FileSystemException;
import java.time.Duration;
import shoal.codec.base.Backoff;

/** Decides whether a failed request is tried again, and waits: as long as the server asks, or with exponential backoff. */
public final class RetryPolicy {
    /** So long a download that is under way waits for a network that has gone. Then it fails, so that the machine may sleep. */
    public static final Duration PATIENCE = Duration.ofDays(1);

    /** The hub counts requests in windows of five minutes. */
    private static final long MAX_WAIT_SECONDS = 310;

    private static final Backoff PAUSES = Backoff.of(Duration.ofMillis(400), Duration.ofSeconds(MAX_WAIT_SECONDS));

    /** A download goes on this soon after the network is back, and notices this soon that it was cancelled. */
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(10);

    private final int attempts;
    private final Sleeper sleeper;
    private final Listener listener;
    private int failures;
    private Duration waited = Duration.ZERO;

    /** {@link Thread#sleep(Duration)}, except in tests. */
    public interface Sleeper {
        void sleep(Duration time) throws InterruptedException;
    }

    /** The job that the requests are for. */
    public interface Listener {
        /** One line for the user, about what starts now or what is waited for. */
        void note(String line);

        /** How long the job waits for a network that has gone, whatever the number of attempts. It is asked at each failure. */
        default Duration patience() {
            return Duration.ZERO;
        }

        /** Is called before each pause within that {@link #patience}. It may throw to end the job. */
        default void waits(String line) {
            note(line);
        }
    }

    public RetryPolicy(int attempts, Sleeper sleeper, Listener listener) {
        this.attempts = attempts;
        this.sleeper = sleeper;
        this.listener = listener;
    }

    /** Forgets earlier failures, because the work has advanced since. */
    void reset() {
        failures = 0;
        waited = Duration.ZERO;
    }

    /** Returns when the next attempt is due, and throws if there is to be none. */
    public void awaitNext(IOException failure) throws IOException {
        failures++;
        if (isPermanent(failure)) {
            throw failure;
        }
        long asked = failure instanceof HttpStatusException status ? status.retryAfterSeconds() : 0;
        Duration backoff = Duration.ofNanos(PAUSES.nanos(failures - 1));
        String line = failure.getMessage() + " and asks to wait " + asked + " s";
        // A certificate is waited for too, since a router without a line may answer in the server's place.
        if (listener.patience().minus(waited).toSeconds() > asked) {
            if (asked > 0) {
                waitFor(Duration.ofSeconds(asked), line);
            } else if (failures == 1) {
                sleep(backoff); // One broken connection is not worth a word.
            } else {
                waitFor(shorter(backoff, LOOK_AGAIN), "waiting for the network: " + HttpDownloadClient.reason(failure));
            }
        } else if (failures >= attempts || HttpDownloadClient.isUntrusted(failure)) {
            throw failure;
        } else if (asked > MAX_WAIT_SECONDS) {
            throw new IOException(line, failure);
        } else if (asked > 0) {
            listener.note(line);
            sleep(Duration.ofSeconds(asked));
        } else {
            sleep(backoff);
        }
    }

    private void waitFor(Duration pause, String line) throws InterruptedIOException {
        for (Duration left = pause; left.isPositive(); left = left.minus(LOOK_AGAIN)) {
            listener.waits(line);
            sleep(shorter(left, LOOK_AGAIN));
        }
    }

    private static Duration shorter(Duration one, Duration other) {
        return one.compareTo(other) < 0 ? one : other;
    }

    private void sleep(Duration pause) throws InterruptedIOException {
        waited = waited.plus(pause);
        try {
            sleeper.sleep(pause);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    static boolean isPermanent(IOException failure) {
        return failure instanceof PermanentFailureException
                || failure instanceof FileSystemException
                || (failure instanceof HttpStatusException status && !status.isTransient());
    }
}
