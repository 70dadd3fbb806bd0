package shoal.verticles.api.generation;

import io.vertx.core.http.HttpServerResponse;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.residency.RequestStatus;
import shoal.verticles.api.http.RequestStatusJson;
import shoal.verticles.api.routing.DetachedClient;
import tools.jackson.databind.node.ObjectNode;

/**
 * The events of one streamed answer, numbered from 0, and those
 * that follow them: a client that lost its connection asks for what came after the last one that it has. One event loop.
 */
final class StreamEventLog {
    private final StreamFraming framing;
    private final @Nullable DetachedClient absent;
    private final List<String> events = new ArrayList<>();
    /** The listeners, and the number of the next event that each lacks. */
    private final Map<HttpServerResponse, Integer> hearers = new HashMap<>();

    private boolean over;

    /** @param absent gets the events as they are, and then none is kept */
    StreamEventLog(StreamFraming framing, @Nullable DetachedClient absent) {
        this.absent = absent;
        this.framing = framing;
    }

    void add(ObjectNode event) {
        if (absent != null) {
            absent.event(event);
        } else {
            add(framing.event(event));
        }
    }

    private void add(String data) {
        events.add(data);
        hearers.forEach((hearer, next) -> {
            if (events.size() > next) {
                write(hearer, events.size() - 1);
            }
        });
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
            add(framing.last());
        }
        over = true;
        hearers.keySet().forEach(HttpServerResponse::end);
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
     * @param last number of that event, -1 for all; it may still be to come, where another coordinator has told it
     */
    void hear(HttpServerResponse response, long last) {
        if (!response.headWritten()) {
            response.setChunked(true)
                    .putHeader("Content-Type", framing.contentType())
                    .putHeader("Cache-Control", "no-cache")
                    .writeHead();
        }
        int next = Math.clamp(last + 1, 0, Integer.MAX_VALUE);
        for (int number = next; number < events.size(); number++) {
            write(response, number);
        }
        if (over) {
            response.end();
        } else {
            hearers.put(response, next);
        }
    }

    /** A connection is gone. */
    void leave(HttpServerResponse response) {
        hearers.remove(response);
    }

    private void write(HttpServerResponse to, int number) {
        to.write(framing.number(number) + events.get(number));
    }
}
