package shoal.verticles.coordinator.requests;

import java.util.Locale;
import shoal.codec.serving.Request;
import shoal.codec.serving.RequestEvent;

/** The log's line for one request: its counts and times, and neither its text nor its user. */
final class RequestLine {
    private final Request request;
    private final long begunNanos = System.nanoTime();
    private long firstNanos;
    private int cached;
    private int tokens;

    RequestLine(Request request) {
        this.request = request;
    }

    void hear(RequestEvent event) {
        if (event instanceof RequestEvent.PromptRead read) {
            cached = read.cached();
        } else if (event instanceof RequestEvent.Token && tokens++ == 0) {
            firstNanos = System.nanoTime();
        }
    }

    String text(RequestEvent.End end) {
        long now = System.nanoTime();
        long read = tokens == 0 ? now : firstNanos;
        String outcome = switch (end) {
            case RequestEvent.Finished finished -> finished.reason().name();
            case RequestEvent.Failed failed -> failed.code().name();
            case RequestEvent.Embedded _ -> "embedded";
        };
        return String.format(
                Locale.ROOT,
                "%d prompt tokens (%d cached) in %.1f s, %d answer tokens in %.1f s: %s",
                request.prompt().size()
                        + request.texts().stream().mapToInt(text -> text.length).sum(),
                cached,
                (read - begunNanos) / 1e9,
                tokens,
                (now - read) / 1e9,
                outcome.toLowerCase(Locale.ROOT));
    }
}
