package shoal.verticles.api.http;

import io.vertx.core.Vertx;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import shoal.verticles.torrent.tcp.Hangup;

/** Holds the connections that have shown no key to one budget, on all of a process's listeners. One event loop. */
public final class Visitors {
    /** A browser opens six. A newcomer displaces the oldest one of the address that has the most. */
    public static final int MAX_CONNECTIONS = 256;

    /** For a whole request, and for each part of its answer. */
    public static final Duration PATIENCE = Duration.ofSeconds(30);

    private final Vertx vertx;
    private final Duration patience;

    /** Each one's timer. The one that has advanced last comes last. */
    private final Map<HttpConnection, Long> all = new LinkedHashMap<>();

    public Visitors(Vertx vertx, Duration patience) {
        this.vertx = vertx;
        this.patience = patience;
    }

    /** A server that might speak HTTP/2 tells of a connection only with its first request, so only this machine's own programs get one. */
    public HttpServer server(HttpServerOptions options, boolean isForThisMachine) {
        return vertx.createHttpServer(options.setHttp2ClearTextEnabled(isForThisMachine))
                .connectionHandler(this::arrived);
    }

    private void arrived(HttpConnection connection) {
        if (all.size() >= MAX_CONNECTIONS) {
            Map<String, List<HttpConnection>> byAddress = all.keySet().stream()
                    .collect(Collectors.groupingBy(
                            each -> String.valueOf(each.remoteAddress().hostAddress())));
            end(Collections.max(byAddress.values(), Comparator.comparingInt(List::size))
                    .getFirst());
        }
        connection.closeHandler(_ -> release(connection));
        await(connection);
    }

    private void await(HttpConnection connection) {
        all.put(connection, vertx.setTimer(patience.toMillis(), _ -> end(connection)));
    }

    /** The first handler of each request. Answers that a visitor asks for and never reads would pile up. */
    public void check(RoutingContext request) {
        HttpConnection connection = request.request().connection();
        if (all.containsKey(connection) && request.response().writeQueueFull()) {
            end(connection);
        } else {
            advanced(connection);
            request.next();
        }
    }

    public void advanced(HttpConnection connection) {
        if (release(connection)) {
            await(connection);
        }
    }

    /** Takes it out of the budget, and returns whether it was in. */
    boolean release(HttpConnection connection) {
        return all.remove(connection) instanceof Long timer && vertx.cancelTimer(timer);
    }

    private void end(HttpConnection connection) {
        release(connection);
        Hangup.now(connection);
    }
}
