package shoal.verticles.coordinator.requests;

import java.util.Locale;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ErrorCode;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.core.serving.Users;

/** The log's line for one request: its user, machines, counts and times, and never its text. */
final class RequestLogLine {
    private final Request request;
    private final long begunNanos = System.nanoTime();
    private long firstNanos;
    private int cached;
    private int tokens;
    private @Nullable Pipeline through;

    RequestLogLine(Request request) {
        this.request = request;
    }

    void hear(RequestEvent event) {
        if (event instanceof RequestEvent.Accepted accepted) {
            through = accepted.through();
        } else if (event instanceof RequestEvent.Resumed resumed) {
            through = resumed.through();
        } else if (event instanceof RequestEvent.PromptPrefilled prefilled) {
            cached = prefilled.cached();
        } else if (event instanceof RequestEvent.Token && tokens++ == 0) {
            firstNanos = System.nanoTime();
        }
    }

    String text(RequestEvent.End end) {
        long now = System.nanoTime();
        long prefilled = tokens == 0 ? now : firstNanos;
        String outcome = switch (end) {
            case RequestEvent.Finished finished -> finished.reason().name();
            case RequestEvent.Failed failed when failed.code() == ErrorCode.NOT_ALLOWED -> "cancelled";
            case RequestEvent.Failed failed -> failed.code().name();
            case RequestEvent.Embedded _ -> "embedded";
        };
        return String.format(
                Locale.ROOT,
                "%d prompt tokens%s in %.1f s, %d answer tokens in %.1f s: %s%s%s",
                request.prompt().size()
                        + request.texts().stream().mapToInt(text -> text.length).sum(),

                // The scheduler tells what was cached only with the first token.
                tokens > 0 || end instanceof RequestEvent.Finished ? " (" + cached + " cached)" : "",
                (prefilled - begunNanos) / 1e9,
                tokens,
                (now - prefilled) / 1e9,
                outcome.toLowerCase(Locale.ROOT),
                request.user().isEmpty() ? "" : "; from " + Users.who(request.user()),
                through == null
                        ? ""
                        : through.hops().stream()
                                .map(hop -> hop.node().id().toShortHex())
                                .distinct()
                                .collect(Collectors.joining(" + ", "; on ", "")));
    }
}
