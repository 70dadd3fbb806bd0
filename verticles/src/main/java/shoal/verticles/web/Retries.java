package shoal.verticles.web;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.file.FileSystemException;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.time.Instant;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Decides whether a failed request is tried again, and waits: as long as the server asks, or with exponential backoff. */
public final class Retries {
    /** The hub counts requests in windows of five minutes. */
    private static final long MAX_WAIT_SECONDS = 310;

    private static final long FIRST_BACKOFF_MILLIS = 400;
    private static final Pattern RATE_LIMIT_RESET = Pattern.compile(";\\s*t\\s*=\\s*(\\d{1,9})");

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
        long asked = failure instanceof HttpStatusException status ? askedSeconds(status) : 0;
        if (asked > 0) {
            String line = failure.getMessage() + " and asks to wait " + asked + " s";
            if (asked > MAX_WAIT_SECONDS) {
                throw new IOException(line, failure);
            }
            notes.accept(line);
        }
        try {
            sleeper.sleep(
                    asked > 0 ? Duration.ofSeconds(asked) : Duration.ofMillis(FIRST_BACKOFF_MILLIS << (failures - 1)));
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new InterruptedIOException("interrupted");
        }
    }

    private static boolean isPermanent(IOException failure) {
        return failure instanceof PermanentFailureException
                || failure instanceof FileSystemException
                || failure.getCause() instanceof CertificateException
                || (failure instanceof HttpStatusException status && !status.isTransient());
    }

    /** Reads Retry-After (RFC 9110, section 10.2.3), or else the RateLimit header that the hub sends. */
    private static long askedSeconds(HttpStatusException failure) {
        String after = failure.header("Retry-After");
        if (after.matches("\\d{1,18}")) {
            return Long.parseLong(after);
        }
        try {
            Instant until = ZonedDateTime.parse(after, DateTimeFormatter.RFC_1123_DATE_TIME)
                    .toInstant();
            return Duration.between(Instant.now(), until).toSeconds() + 1;
        } catch (DateTimeParseException noDate) {
            Matcher reset = RATE_LIMIT_RESET.matcher(failure.header("RateLimit"));
            return failure.status() == 429 && reset.find() ? Long.parseLong(reset.group(1)) + 1 : 0;
        }
    }
}
