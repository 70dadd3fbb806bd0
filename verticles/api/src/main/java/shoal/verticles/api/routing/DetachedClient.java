package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.parsetools.RecordParser;
import java.nio.ByteBuffer;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.TraceContext;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.people.Person;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestStatusJson;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.peer.FrameStream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** A client who may be gone: this machine asks for the streamed answer in that client's place. It gets the stream's events as objects. */
public abstract non-sealed class DetachedClient extends WaitingClient {
    private @Nullable RequestStatus lastRead;
    private final String route;
    private final RequestFootprint footprint;
    private final Promise<Optional<Throwable>> ended = Promise.promise();

    /** @param footprint is closed with the request */
    protected DetachedClient(
            String user,
            @Nullable Person person,
            String route,
            @Nullable TraceContext trace,
            RequestFootprint footprint) {
        super(user, person, trace);
        this.footprint = footprint;
        onEnd(_ -> footprint.close());
        this.route = route;
    }

    /** How far the answer has come, perhaps at another machine; null before its first token. */
    public abstract JobMessage.@Nullable Resumed resumed();

    /** Completes when the machines with a copy of the answer have its end, or are given up. */
    public abstract Future<?> copied();

    /** Gets the job's news, each token once, unless the whole request is handed on. */
    public abstract void hear(JobMessage news);

    public abstract void event(JsonNode event);

    /** Says what the answer waits for. */
    public abstract void awaits(RequestStatus state);

    /** No more events will come. This and {@link #fail} must {@link #close} the request. */
    public abstract void end();

    /** Frees the request's place and model, and cancels what still runs for it. */
    public final void close(@Nullable Throwable failure) {
        ended.tryComplete(Optional.ofNullable(failure));
    }

    @Override
    public final RequestFootprint footprint() {
        return footprint;
    }

    @Override
    public final String route() {
        return route;
    }

    @Override
    public final boolean isOver() {
        return ended.future().isComplete();
    }

    @Override
    public final void onEnd(Consumer<Optional<Throwable>> action) {
        ended.future().onSuccess(action::accept);
    }

    @Override
    final void keepWaiting(ObjectNode body, RequestStatus why) {
        awaits(why);
    }

    @Override
    final boolean hasRawBody() {
        return false;
    }

    @Override
    final ProxyFrame.ProxiedAsk asAsk(@Nullable Buffer body) {
        return new ProxyFrame.ProxiedAsk(
                "POST",
                route,
                "",
                user(),
                ByteBuffer.wrap(Objects.requireNonNull(body).getBytes()));
    }

    /** A private swarm's coordinator takes no jobs from members. It sends them server-sent events, or an error as JSON. */
    @Override
    final ProxiedRequest.Sink sink(FrameStream stream) {
        RecordParser lines = RecordParser.newDelimited("\n", line -> read(line.toString()));
        return new ProxiedRequest.Sink() {
            @Override
            public void onLeave(Runnable action) {
                onEnd(_ -> action.run());
            }

            @Override
            public void head(int status, String type) {}

            @Override
            public void write(Buffer bytes) {
                lines.handle(bytes);
            }

            @Override
            public void end() {
                lines.handle(Buffer.buffer("\n"));
                DetachedClient.this.end();
            }

            @Override
            public void reset() {
                DetachedClient.this.end();
            }
        };
    }

    private void read(String line) {
        lastRead = RequestStatusJson.read(line);
        if (lastRead != null) {
            awaits(lastRead);
        } else if (line.startsWith("data: {") || line.startsWith("{")) {
            event(JsonMapper.shared().readTree(line.substring(line.indexOf('{'))));
        }
    }
}
