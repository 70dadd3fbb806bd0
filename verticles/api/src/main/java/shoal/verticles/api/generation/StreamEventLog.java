package shoal.verticles.api.generation;

import io.vertx.core.http.HttpServerResponse;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.serving.ResumePoints;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.RequestStatusJson;
import shoal.verticles.api.routing.DetachedClient;
import tools.jackson.databind.node.ObjectNode;

/**
 * The events of one streamed answer, numbered from 0, and those
 * that follow them: a client that lost its connection asks for what came after the last one that it has. One event loop.
 */
final class StreamEventLog {
    private static final List<String> WORDS =
            List.of("/text", "/delta/content", "/delta/reasoning_content", "/delta/tool_calls/0/function/arguments");

    private final StreamFraming framing;
    private final @Nullable DetachedClient absent;
    private final List<String> events = new ArrayList<>();
    /** Null unless the stream can be resumed. */
    private final @Nullable ResumePoints points;

    /** The listeners, and the id of the last event that each had when it came. */
    private final Map<HttpServerResponse, Long> hearers = new HashMap<>();

    private boolean over;

    /** @param absent gets the events as they are, and then none is kept */
    StreamEventLog(StreamFraming framing, @Nullable DetachedClient absent, boolean isResumable) {
        points = isResumable ? new ResumePoints() : null;
        this.absent = absent;
        this.framing = framing;
    }

    void add(ObjectNode event) {
        if (absent != null) {
            absent.event(event);
        } else {
            if (points != null) {
                points.add(WORDS.stream()
                        .map(place -> event.at("/choices/0" + place).asString(""))
                        .collect(Collectors.joining()));
            }
            add(framing.event(event));
        }
    }

    private void add(String data) {
        events.add(data);
        int number = events.size() - 1;
        for (var hearers = this.hearers.entrySet().iterator(); hearers.hasNext(); ) {
            Map.Entry<HttpServerResponse, Long> hearer = hearers.next();
            if (isOtherWording(hearer.getValue())) {
                hearers.remove();
                endWithOtherWording(hearer.getKey());
            } else if (number > ResumePoints.numberOf(hearer.getValue())) {
                write(hearer.getKey(), number);
            }
        }
    }

    private boolean isOtherWording(long last) {
        return points != null && points.contradict(last, over);
    }

    private static ApiException otherWording() {
        return ApiException.of(
                409,
                "other_wording",
                "this machine has gone on with the answer in other words than those that you have. Fetch it from its beginning, without Last-Event-ID");
    }

    private void endWithOtherWording(HttpServerResponse hearer) {
        hearer.end(framing.event(ErrorFormat.OPENAI.write(otherWording())) + framing.last());
    }

    /** A comment has no number and is not kept; clients' parsers skip it. */
    void keepAlive() {
        hearers.keySet().forEach(hearer -> hearer.write(framing.comment(": keep-alive\n")));
    }

    /** Says what the answer waits for. */
    void awaits(RequestStatus state) {
        if (absent != null) {
            absent.awaits(state);
        }
        hearers.keySet().forEach(hearer -> hearer.write(framing.comment(RequestStatusJson.comment(state))));
    }

    /** The last event. */
    void end() {
        if (absent != null) {
            absent.end();
        }
        if (!framing.last().isEmpty()) {
            if (points != null) {
                points.add("");
            }
            add(framing.last());
        }
        over = true;
        hearers.forEach((hearer, last) -> {
            if (isOtherWording(last)) {
                endWithOtherWording(hearer);
            } else {
                hearer.end();
            }
        });
        hearers.clear();
    }

    /** It breaks here; told without a number, since it may be gone on with elsewhere behind the last one that has one. */
    void fail(ObjectNode event) {
        if (absent != null) {
            absent.event(event);
            absent.end();
        }
        over = true;
        hearers.keySet().forEach(hearer -> hearer.end(framing.event(event) + framing.last()));
        hearers.clear();
    }

    boolean isOver() {
        return over;
    }

    boolean hasHearers() {
        return !hearers.isEmpty();
    }

    /**
     * Tells what came after an event, and what comes from now on.
     *
     * @param last the id of that event, -1 for all; it may still be to come, where another coordinator has told it
     */
    void hear(HttpServerResponse response, long last) {
        if (isOtherWording(last)) {
            throw otherWording();
        }
        if (!response.headWritten()) {
            response.setChunked(true)
                    .putHeader("Content-Type", framing.contentType())
                    .putHeader("Cache-Control", "no-cache")
                    .writeHead();
        }
        for (int number = ResumePoints.numberOf(last) + 1; number < events.size(); number++) {
            write(response, number);
        }
        if (over) {
            response.end();
        } else {
            hearers.put(response, last);
        }
    }

    /** A connection is gone. */
    void leave(HttpServerResponse response) {
        hearers.remove(response);
    }

    private void write(HttpServerResponse to, int number) {
        to.write(framing.id(points == null ? number : points.idOf(number)) + events.get(number));
    }
}
