package shoal.verticles.web;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.FileSystemException;
import java.time.Duration;
import java.util.function.Consumer;
import shoal.codec.base.Backoff;

/** Decides whether a failed request is tried again, and waits: as long as the server asks, or with exponential backoff. */
public final class Retries {
    /** The hub counts requests in windows of five minutes. */
    private static final long MAX_WAIT_SECONDS = 310;

    private static final Backoff PAUSES = Backoff.of(Duration.ofMillis(400), Duration.ofSeconds(MAX_WAIT_SECONDS));

    private final int attempts;
    private final Sleeper sleeper;
    private final Consumer<String> notes;
    private int failures;

    /** {@link Thread#sleep(Duration)}, except in tests. */
    public interface Sleeper {
        void sleep(Duration time) throws InterruptedException;
    }

    /** @param notes gets a line for the user when a server asks for a pause */
    public Retries(int attempts, Sleeper sleeper, Consumer<String> notes) {
        this.attempts = attempts;
        this.sleeper = sleeper;
        this.notes = notes;
    }

    /** Forgets earlier failures, because the work has advanced since. */
    void reset() {
        failures = 0;
    }

    /** Returns when the next attempt is due, and throws if there is to be none. */
    public void awaitNext(IOException failure) throws IOException {
        failures++;
        if (isPermanent(failure) || failures >= attempts) {
            throw failure;
        }
        long asked = failure instanceof HttpStatusException status ? status.retryAfterSeconds() : 0;
        if (asked > 0) {
            String line = failure.getMessage() + " and asks to wait " + asked + " s";
            if (asked > MAX_WAIT_SECONDS) {
                throw new IOException(line, failure);
            }
            notes.accept(line);
        }
        try {
            sleeper.sleep(asked > 0 ? Duration.ofSeconds(asked) : Duration.ofNanos(PAUSES.nanos(failures - 1)));
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    private static boolean isPermanent(IOException failure) {
        return failure instanceof PermanentFailureException
                || failure instanceof FileSystemException
                || WebClient.isUntrusted(failure)
                || (failure instanceof HttpStatusException status && !status.isTransient());
    }
}
