package shoal.verticles.web;

import java.io.IOException;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.DateTimeParseException;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** A server answered with a status that is neither a success nor a redirect. */
public final class HttpStatusException extends IOException {
    private static final long serialVersionUID = 1L;
    private static final Pattern RATE_LIMIT_RESET = Pattern.compile(";\\s*t\\s*=\\s*(\\d{1,9})");

    /** The three forms of RFC 9110, section 5.6.7, after the day of the week. */
    private static final List<String> DATE_FORMS =
            List.of("d MMM uuuu HH:mm:ss", "d-MMM-uu HH:mm:ss", "MMM d HH:mm:ss uuuu");

    private final int status;
    private final transient Map<String, String> headers;

    HttpStatusException(int status, Map<String, String> headers) {
        super("the server answers " + status + (status == 429 ? " (too many requests)" : ""));
        this.status = status;
        this.headers = headers;
    }

    public int status() {
        return status;
    }

    /** Empty if the response had none. */
    public String header(String name) {
        return headers.getOrDefault(name, "");
    }

    /** Whether the same request may succeed later. */
    public boolean isTransient() {
        return status == 408 || status == 429 || status >= 500;
    }

    /** The pause that Retry-After (RFC 9110, section 10.2.3) or else the hub's RateLimit header asks for; 0 for none. */
    public long retryAfterSeconds() {
        String after = header("Retry-After");
        if (after.matches("\\d{1,18}")) {
            return Long.parseLong(after);
        }
        Instant until = date(after);
        if (until != null) {
            // The server's own clock is the reference, since this machine's may be wrong.
            Instant now = Objects.requireNonNullElseGet(date(header("Date")), Instant::now);
            return Math.max(0, until.getEpochSecond() - now.getEpochSecond());
        }
        Matcher reset = RATE_LIMIT_RESET.matcher(header("RateLimit"));
        return status == 429 && reset.find() ? Long.parseLong(reset.group(1)) + 1 : 0;
    }

    private static @Nullable Instant date(String text) {
        String bare = text.replaceAll(" +", " ").replaceAll("^\\p{Alpha}+,? | (GMT|UTC|[+-]0000)$", "");
        for (String form : DATE_FORMS) {
            try {
                return LocalDateTime.parse(bare, DateTimeFormatter.ofPattern(form, Locale.US))
                        .toInstant(ZoneOffset.UTC);
            } catch (DateTimeParseException otherForm) {
                // The next form may fit.
            }
        }
        return null;
    }
}
