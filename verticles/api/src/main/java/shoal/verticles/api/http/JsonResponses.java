package shoal.verticles.api.http;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import shoal.core.lifecycle.RequestStatus;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Sends whole JSON answers. */
public final class JsonResponses {
    private static final String EVENTS = "text/event-stream";

    /** Nobody knows when room will come. This is long enough that refused clients cost little. */
    private static final String RETRY_SECONDS = "2";

    private JsonResponses() {}

    public static ObjectNode object() {
        return JsonMapper.shared().createObjectNode();
    }

    /** After {@link #pad} the status is 200 already, and only the body can tell an error. */
    public static void write(RoutingContext request, int status, JsonNode json) {
        if (open(request.response(), status)) {
            Buffer body = EVENTS.equals(request.response().headers().get("Content-Type"))
                    ? Buffer.buffer("event: error\ndata: " + json + "\n\n")
                    : Buffer.buffer(JsonMapper.shared().writeValueAsBytes(json));
            // A reply stays in memory until its client reads it.
            Promise<Void> sent = Promise.promise();
            if (request.get(RequestFootprint.KEY) instanceof RequestFootprint footprint) {
                footprint.holdDuring(sent.future());
            }
            request.response().end(body).onComplete(sent);
        }
    }

    /** Keeps a waiting client from giving up. JSON has no comments, but it may begin with line ends. */
    public static void pad(RoutingContext request) {
        HttpServerResponse response = request.response();
        if (open(response, 200)) {
            if (!response.headWritten()) {
                response.setChunked(true);
            }
            response.write("\n");
        }
    }

    /** As {@link #pad} for a client that expects server-sent events, which can be told why it waits. */
    public static void comment(RoutingContext request, String text) {
        writeComment(request, ": " + text.replaceAll("\\R", " ") + "\n");
    }

    /** The same for what the request waits for. */
    public static void comment(RoutingContext request, RequestStatus state) {
        writeComment(request, RequestStatusJson.comment(state));
    }

    private static void writeComment(RoutingContext request, String lines) {
        HttpServerResponse response = request.response();
        if (!response.headWritten()) {
            response.setChunked(true).putHeader("Content-Type", EVENTS).putHeader("Cache-Control", "no-cache");
        }
        response.write(lines);
    }

    /** As {@link #pad} for a client that expects JSON lines, and fails on an empty one. */
    public static void padLine(RoutingContext request) {
        HttpServerResponse response = request.response();
        if (!response.headWritten()) {
            response.setChunked(true)
                    .putHeader("Content-Type", "application/x-ndjson")
                    .putHeader("Cache-Control", "no-cache");
        }
        response.write(" ");
    }

    /** Sends a result when it is there, and pads the answer while the client waits. */
    public static Future<?> writeLater(RoutingContext request, Future<ObjectNode> result) {
        var keepAlive = new KeepAliveTimer(request.vertx(), KeepAliveTimer.INTERVAL, () -> pad(request));
        return result.andThen(_ -> keepAlive.stop()).onSuccess(json -> write(request, 200, json));
    }

    /** A refusal that may pass tells the client when to ask again. */
    public static HttpServerResponse setStatus(HttpServerResponse response, int status) {
        if ((status == 429 || status == 503)
                && !response.headers().contains("Retry-After")
                && !response.headers().contains("X-Should-Retry", "false", true)) {
            response.putHeader("Retry-After", RETRY_SECONDS);
        }
        return response.setStatusCode(status);
    }

    private static boolean open(HttpServerResponse response, int status) {
        if (response.closed() || response.ended()) {
            return false;
        }
        if (!response.headWritten()) {
            setStatus(response, status).putHeader("Content-Type", "application/json");
        }
        return true;
    }
}
