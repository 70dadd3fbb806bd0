package shoal.verticles.api.routing;

import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerResponse;
import io.vertx.ext.web.RoutingContext;
import java.nio.ByteBuffer;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Frame;
import shoal.codec.wire.ProxyFrame;
import shoal.core.lifecycle.RequestStatus;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.peer.FrameStream;
import tools.jackson.databind.node.ObjectNode;

/** A client that waits for its HTTP response. */
final class WaitingHttpClient extends WaitingClient {
    private final RoutingContext request;
    private final HttpServerResponse response;
    private final @Nullable NodeId forwarder;

    WaitingHttpClient(RoutingContext request, String user, @Nullable NodeId forwarder) {
        super(user, ApiKeyAuthenticator.personOf(request), RequestSpans.context(request));
        this.request = request;
        this.forwarder = forwarder;
        response = request.response();
    }

    @Override
    @Nullable NodeId forwarder() {
        return forwarder;
    }

    @Override
    boolean mayManage() {
        return ApiKeyAuthenticator.mayManage(request);
    }

    @Override
    public RequestFootprint footprint() {
        return RequestFootprint.of(request);
    }

    @Override
    public String route() {
        return request.currentRoute().getPath();
    }

    @Override
    public boolean isOver() {
        return response.closed() || response.ended();
    }

    @Override
    public void onEnd(Consumer<Optional<Throwable>> action) {
        request.addEndHandler(_ -> action.accept(Optional.ofNullable(request.failure())));
    }

    @Override
    public void fail(Throwable failure) {
        request.fail(failure);
    }

    @Override
    void putHeader(String name, String value) {
        if (!response.headWritten()) {
            response.putHeader(name, value);
        }
    }

    @Override
    void keepWaiting(ObjectNode body, RequestStatus why) {
        String path = request.normalizedPath();
        boolean isOllamas = path.startsWith("/api/");
        if (isOllamas && why.kind() != RequestStatus.Kind.QUEUED) {
            // A load may fail. Ollama's clients wait without a limit, and take only an error status for an error.
            return;
        }
        OnDemandModelLoader.tellWhy(this, why.sentence());
        if (!body.path("stream").asBoolean(isOllamas && !path.startsWith("/api/embed"))) {
            JsonResponses.pad(request);
        } else if (isOllamas) {
            JsonResponses.padLine(request);
        } else {
            JsonResponses.comment(request, why);
        }
    }

    @Override
    boolean hasRawBody() {
        return true;
    }

    @Override
    ProxyFrame.ProxiedAsk asAsk(@Nullable Buffer body) {
        Buffer sent =
                body != null || request.body() == null ? body : request.body().buffer();
        String lastEvent = request.request().getHeader("Last-Event-ID");
        return new ProxyFrame.ProxiedAsk(
                request.request().method().name(),
                request.request().uri(),
                lastEvent == null || lastEvent.length() > Frame.MAX_TEXT_BYTES / 4 ? "" : lastEvent,
                user(),
                ByteBuffer.wrap(sent == null ? new byte[0] : sent.getBytes()));
    }

    @Override
    ProxiedRequest.Sink sink(FrameStream stream) {
        return new ProxiedRequest.Sink() {
            private String ending = "";

            @Override
            public void onLeave(Runnable action) {
                response.closeHandler(_ -> action.run());
            }

            @Override
            public void head(int status, String type) {
                if (!response.headWritten()) {
                    JsonResponses.setStatus(response, status).setChunked(true);
                    if (!type.isEmpty()) {
                        response.putHeader("Content-Type", type);
                    }
                } else if (status != 200
                        && "text/event-stream".equals(response.headers().get("Content-Type"))) {
                    response.write("event: error\ndata: "); // The stream began while the request waited for its model.
                    ending = "\n\n";
                }
            }

            @Override
            public void write(Buffer bytes) {
                response.write(bytes);
                if (response.writeQueueFull()) {
                    stream.pause();
                    response.drainHandler(_ -> stream.resume());
                }
            }

            @Override
            public void end() {
                response.end(ending);
            }

            @Override
            public void reset() {
                response.reset();
            }
        };
    }
}
