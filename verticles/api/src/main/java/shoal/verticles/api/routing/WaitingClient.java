package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.buffer.Buffer;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ProxyFrame;
import shoal.codec.wire.TraceContext;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.people.Person;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.requests.InFlightRequest;
import shoal.verticles.peer.FrameStream;
import tools.jackson.databind.node.ObjectNode;

/**
 * A client that waits while its request is queued, its model loaded and its route found: an HTTP client, or this machine in a
 * client's place. One event loop.
 */
public abstract sealed class WaitingClient permits WaitingHttpClient, DetachedClient {
    /** The coordinator that the request's jobs go to first; null for this machine's. */
    @Nullable NodeId coordinator;

    /** The model whose coordinator answers: the request's own, or another name of its weights. Null until it is routed. */
    @Nullable ModelCard served;

    /** The request's entry in {@code shoal ps}; null unless it asks for text or vectors. */
    @Nullable InFlightRequest listed;

    /** The number of the admission that keeps the request's model loaded. */
    @Nullable Long admission;

    /** Completes with the reason if an admitted request turns out to wait in vain; else never. */
    Future<String> refusal = Promise.<String>promise().future();

    private final String user;
    private final @Nullable Person person;
    private final @Nullable TraceContext trace;

    WaitingClient(String user, @Nullable Person person, @Nullable TraceContext trace) {
        this.user = user;
        this.person = person;
        this.trace = trace;
    }

    /** As {@link ClusterStateView#user}. */
    public final String user() {
        return user;
    }

    /** Whether its wish decides how long a model stays loaded. */
    boolean mayManage() {
        return ApiKeyAuthenticator.mayManage(person);
    }

    public final @Nullable TraceContext trace() {
        return trace;
    }

    /** The machine that has handed the request on; null for a client of this one. */
    @Nullable NodeId forwarder() {
        return null;
    }

    final boolean isForwarded() {
        return forwarder() != null;
    }

    /** Whether another machine has begun the answer. */
    public boolean isTakenOver() {
        return false;
    }

    /** Only a request with a body has one. */
    public abstract RequestFootprint footprint();

    /** The path under which the request's fields are listed. */
    public abstract String route();

    /** Whether the request has been answered, or the requester has left. */
    public abstract boolean isOver();

    /** Call it while the request is not over. @param action gets the failure that the request was answered with, if any */
    public abstract void onEnd(Consumer<Optional<Throwable>> action);

    /** Answers with an error. */
    public abstract void fail(Throwable failure);

    /** Adds a header, if there is a response that can still take one. */
    void putHeader(String name, String value) {}

    /** Keeps the requester from giving up. */
    abstract void keepWaiting(ObjectNode body, RequestStatus why);

    /** Whether {@link #asAsk} can do without a body. */
    abstract boolean hasRawBody();

    /** The request for another machine. @param body null for the one that it came with */
    abstract ProxyFrame.ProxiedAsk asAsk(@Nullable Buffer body);

    /** Takes the response that another machine sends on this stream. */
    abstract ProxiedRequest.Sink sink(FrameStream stream);
}
