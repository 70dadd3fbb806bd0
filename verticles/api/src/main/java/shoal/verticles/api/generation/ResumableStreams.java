package shoal.verticles.api.generation;

import io.vertx.core.Vertx;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;

/**
 * The streamed answers that a client can resume by their id, for a while after its connection broke and after their end. One
 * event loop.
 */
final class ResumableStreams {
    /** How long an answer goes on without a client, and how long one that is over is kept. */
    static final long KEEP_MILLIS = 60_000;

    /** Answers that are over; the oldest goes first. */
    private static final int MAX_OVER = 256;

    private final Vertx vertx;
    private final Map<String, Kept> streams = new LinkedHashMap<>();
    private final SequencedSet<String> over = new LinkedHashSet<>();

    private static final class Kept {
        private final String user;
        private final StreamEventLog log;
        private final Runnable cancel;
        private long timer = -1;

        Kept(String user, StreamEventLog log, Runnable cancel) {
            this.user = user;
            this.log = log;
            this.cancel = cancel;
        }
    }

    ResumableStreams(Vertx vertx) {
        this.vertx = vertx;
    }

    /** @param cancel ends the answer when no client has resumed it in time */
    void keep(String id, String user, StreamEventLog log, Runnable cancel) {
        streams.put(id, new Kept(user, log, cancel));
    }

    /** Another's stream counts as unknown. */
    boolean has(String id, String user) {
        return streams.get(id) instanceof Kept kept && Users.mayRead(user, kept.user);
    }

    void forget(String id) {
        over.remove(id);
        Kept kept = streams.remove(id);
        if (kept != null) {
            vertx.cancelTimer(kept.timer);
        }
    }

    /** The answer is whole. */
    void over(String id) {
        Kept kept = streams.get(id);
        if (kept == null) {
            return;
        }
        vertx.cancelTimer(kept.timer);
        kept.timer = vertx.setTimer(KEEP_MILLIS, _ -> forget(id));
        over.add(id);
        if (over.size() > MAX_OVER) {
            forget(over.getFirst());
        }
    }

    /** A connection of an answer is gone; a client may resume it. */
    void left(String id, HttpServerResponse response) {
        Kept kept = streams.get(id);
        if (kept == null) {
            return;
        }
        kept.log.leave(response);
        nobodyHears(id);
    }

    /** An answer without a client ends after a while. */
    void nobodyHears(String id) {
        Kept kept = streams.get(id);
        if (kept == null) {
            return;
        }
        if (!kept.log.hasHearers() && !kept.log.isOver()) {
            vertx.cancelTimer(kept.timer);
            kept.timer = vertx.setTimer(KEEP_MILLIS, _ -> {
                streams.remove(id);
                kept.cancel.run();
            });
        }
    }

    /** {@code GET /v1/shoal/streams/ID}, with {@code Last-Event-ID}. */
    void resume(RoutingContext request, String user) {
        String id = request.pathParam("id");
        Kept kept = streams.get(id);
        if (kept == null || !has(id, user)) {
            throw ApiException.notFound("there is no stream '" + id
                    + "' to go on with: it was not asked for with stream_options.resumable, or it had no client for "
                    + KEEP_MILLIS / 1000 + " s");
        }
        long last = last(request.request().getHeader("Last-Event-ID"));
        kept.log.hear(request.response(), last);
        if (!kept.log.isOver()) {
            vertx.cancelTimer(kept.timer);
            request.addEndHandler(_ -> left(id, request.response()));
        }
    }

    private static long last(@org.jspecify.annotations.Nullable String header) {
        if (header == null || header.isBlank()) {
            return -1;
        }
        try {
            return Math.max(-1, Long.parseLong(header.strip()));
        } catch (NumberFormatException none) {
            throw ApiException.refused("Last-Event-ID is '" + header + "', it must be the id of an event");
        }
    }
}
