package shoal.verticles.api.generation;

import tools.jackson.databind.node.ObjectNode;

/** The framing of a stream's events on the wire. */
public enum StreamFraming {
    /** Server-sent events (HTML standard, section 9.2) with an {@code id}, and {@code [DONE]} as the last. */
    NUMBERED_EVENTS,
    /** Server-sent events that are named after their field {@code type}. */
    NAMED_EVENTS,
    /** Server-sent events with nothing but their data. */
    PLAIN_EVENTS,
    JSON_LINES;

    String contentType() {
        return this == JSON_LINES ? "application/x-ndjson" : "text/event-stream";
    }

    String event(ObjectNode event) {
        return switch (this) {
            case NUMBERED_EVENTS, PLAIN_EVENTS -> "data: " + event + "\n\n";
            case NAMED_EVENTS -> "event: " + event.path("type").asString() + "\ndata: " + event + "\n\n";
            case JSON_LINES -> event + "\n";
        };
    }

    String id(long id) {
        return this == NUMBERED_EVENTS ? "id: " + id + "\n" : "";
    }

    /**
     * Clients skip this. It has no empty line: readers of JSON lines fail on one, and OpenAI's Python client takes it for an event
     * without data once it has seen an id.
     */
    String comment(String lines) {
        return this == JSON_LINES ? " " : lines;
    }

    String last() {
        return this == NUMBERED_EVENTS ? "data: [DONE]\n\n" : "";
    }
}
