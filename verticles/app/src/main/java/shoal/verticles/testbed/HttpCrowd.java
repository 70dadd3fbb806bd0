package shoal.verticles.testbed;

import io.vertx.core.Context;
import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.VertxOptions;
import io.vertx.core.http.HttpClientAgent;
import io.vertx.core.http.HttpClientConnection;
import io.vertx.core.http.HttpClientOptions;
import io.vertx.core.http.HttpConnectOptions;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.RequestOptions;
import java.net.URI;
import java.util.LinkedHashSet;
import java.util.Objects;
import java.util.SequencedSet;
import java.util.concurrent.CompletableFuture;

/** Thousands of HTTP clients on one thread, each with a connection of its own. */
public final class HttpCrowd implements AutoCloseable {
    private static final int CONNECT_MILLIS = 600_000;

    /** @param status 0 if the connection failed, and the body then says how @param retryAfter empty without that header */
    public record Reply(int status, String retryAfter, String body) {}

    private final Vertx vertx = Vertx.vertx(new VertxOptions().setEventLoopPoolSize(1));
    private final Context context = vertx.getOrCreateContext();
    private final HttpClientAgent http =
            vertx.createHttpClient(new HttpClientOptions().setConnectTimeout(CONNECT_MILLIS));
    private final HttpConnectOptions server;

    /** The connections without a request. Vert.x's own pool looks through all connections for each request. */
    private final SequencedSet<HttpClientConnection> idle = new LinkedHashSet<>();

    public HttpCrowd(URI address) {
        server = new HttpConnectOptions().setHost(address.getHost()).setPort(address.getPort());
    }

    /** Sends a request at once, however many are open. The reply comes on the crowd's thread. */
    public CompletableFuture<Reply> post(String path, String json) {
        var reply = new CompletableFuture<Reply>();
        context.runOnContext(_ -> connection()
                .compose(connection -> post(connection, path, json))
                .otherwise(failure -> new Reply(0, "", failure.toString()))
                .onSuccess(reply::complete));
        return reply;
    }

    private Future<HttpClientConnection> connection() {
        return idle.isEmpty()
                ? http.connect(server)
                        .onSuccess(made -> made.exceptionHandler(_ -> {}).closeHandler(_ -> idle.remove(made)))
                : Future.succeededFuture(idle.removeLast());
    }

    private Future<Reply> post(HttpClientConnection connection, String path, String json) {
        return connection
                .request(new RequestOptions()
                        .setHost(server.getHost())
                        .setPort(server.getPort())
                        .setMethod(HttpMethod.POST)
                        .setURI(path))
                .compose(request -> request.exceptionHandler(_ -> {})
                        .putHeader("Content-Type", "application/json")
                        .send(json))
                .compose(response -> response.exceptionHandler(_ -> {}).body().map(body -> {
                    if (!response.headers().contains("Connection", "close", true)) {
                        idle.add(connection);
                    }
                    return new Reply(
                            response.statusCode(),
                            Objects.requireNonNullElse(response.getHeader("Retry-After"), ""),
                            body.toString());
                }));
    }

    /** All clients leave. */
    @Override
    public void close() {
        vertx.close().await();
    }
}
