package shoal.verticles.api.ollama;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import java.nio.charset.StandardCharsets;
import shoal.codec.base.Hash256;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.progress.Progress;
import tools.jackson.databind.node.ObjectNode;

/** Writes the response to a pull or a create: one line of JSON for each step, or only the last if the client wants no stream. */
final class PullProgressWriter {
    /** A step that stands still is told again this often, since clients and proxies end a stream that is silent for long. */
    private static final long REPEAT_NANOS = 10_000_000_000L;

    private final RoutingContext request;
    private final HttpServerResponse response;
    private final Context context;
    private final boolean streams;

    private Progress last = Progress.step("");
    private long toldNanos;

    PullProgressWriter(RoutingContext request, ObjectNode body) {
        this.request = request;
        response = request.response();
        context = request.vertx().getOrCreateContext();
        streams = !RequestFields.isGiven(body.path("stream")) || RequestFields.flag(body, "stream");
    }

    /** Any thread may call it. Returns whether the client is still there. */
    boolean tell(Progress step) {
        context.runOnContext(_ -> {
            boolean isDue = !step.equals(last) || System.nanoTime() - toldNanos > REPEAT_NANOS;
            if (streams && isOpen() && isDue && !response.writeQueueFull()) {
                advance(step);
            }
        });
        return !response.closed();
    }

    /** A failure before the first line is left to the caller, and so gets its status. */
    Future<?> endWith(Future<?> work) {
        return work.transform(result -> {
            if (result.failed() && !response.headWritten()) {
                return Future.failedFuture(result.cause());
            }
            if (!streams) {
                JsonResponses.write(request, 200, JsonResponses.object().put("status", "success"));
            } else if (isOpen()) {
                if (result.succeeded()) {
                    advance(Progress.step("success"));
                } else {
                    write(JsonResponses.object().put("error", result.cause().getMessage()));
                }
                response.end();
            }
            return Future.succeededFuture();
        });
    }

    private boolean isOpen() {
        return !response.closed() && !response.ended();
    }

    /** Progress is sampled, so a bar would stop short of its end. It stays where it is for a pause, which has bytes and no total. */
    private void advance(Progress step) {
        boolean isPause = step.total() == 0 && step.done() > 0;
        if (!isPause && !step.what().equals(last.what()) && last.done() < last.total()) {
            write(line(new Progress(last.what(), last.total(), last.total())));
        }
        last = step;
        toldNanos = System.nanoTime();
        write(line(step));
    }

    /** Clients keep one bar for each digest. A conversion has no hash until it ends, so the digest is the step's. */
    private static ObjectNode line(Progress step) {
        ObjectNode line = JsonResponses.object().put("status", step.what());
        if (step.isNote()) {
            return line.put("note", true);
        }
        return step.total() == 0
                ? line
                : line.put(
                                "digest",
                                "sha256:"
                                        + Hash256.sha256(step.what().getBytes(StandardCharsets.UTF_8))
                                                .toHex())
                        .put("total", step.total())
                        .put("completed", step.done());
    }

    private void write(ObjectNode line) {
        if (!response.headWritten()) {
            response.setChunked(true).putHeader("Content-Type", "application/x-ndjson");
        }
        response.write(line + "\n");
    }
}
