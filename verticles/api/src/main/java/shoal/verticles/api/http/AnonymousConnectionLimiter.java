package shoal.verticles.api.http;

import io.vertx.core.Vertx;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.SequencedMap;
import java.util.function.IntPredicate;
import shoal.verticles.torrent.tcp.Hangup;
import shoal.verticles.torrent.tcp.StalledClient;

/** Holds the connections that have shown no key to a budget, on all of a process's listeners. One event loop. */
public final class AnonymousConnectionLimiter {
    /** Of those that have asked for something without a key. A browser opens six. */
    public static final int MAX_CONNECTIONS = 256;

    /** Of those that have asked nothing yet. An indexer may open a full queue's connections before its first request. */
    static final int MAX_SILENT = 8192;

    /** For a whole request, and for each part of its answer. */
    public static final Duration PATIENCE = Duration.ofSeconds(30);

    private final Vertx vertx;
    private final Duration patience;

    private final Pool asking = new Pool(count -> count <= MAX_CONNECTIONS);

    /** Strangers leave half of the open files to those who have a key. */
    private final Pool silent =
            new Pool(count -> count <= MAX_CONNECTIONS || count <= MAX_SILENT && FileDescriptorLimit.allow(2 * count));

    /** When it is full, a newcomer displaces the oldest connection of the address that has the most. */
    private final class Pool {
        private final IntPredicate hasRoomFor;

        /** Each connection's timer. The one that has advanced last comes last. */
        private final Map<String, SequencedMap<HttpConnection, Long>> byAddress = new HashMap<>();

        private final Map<HttpConnection, String> addresses = new HashMap<>();

        Pool(IntPredicate hasRoomFor) {
            this.hasRoomFor = hasRoomFor;
        }

        void add(HttpConnection connection) {
            if (!hasRoomFor.test(addresses.size() + 1)) {
                end(Collections.max(byAddress.values(), Comparator.comparingInt(Map::size))
                        .firstEntry()
                        .getKey());
            }
            String address = connection.remoteAddress() == null
                    ? ""
                    : String.valueOf(connection.remoteAddress().hostAddress());
            addresses.put(connection, address);
            byAddress
                    .computeIfAbsent(address, _ -> new LinkedHashMap<>())
                    .put(connection, vertx.setTimer(patience.toMillis(), _ -> end(connection)));
        }

        boolean remove(HttpConnection connection) {
            String address = addresses.remove(connection);
            byAddress.computeIfPresent(address, (_, own) -> {
                vertx.cancelTimer(Objects.requireNonNull(own.remove(connection)));
                return own.isEmpty() ? null : own;
            });
            return address != null;
        }
    }

    public AnonymousConnectionLimiter(Vertx vertx, Duration patience) {
        this.vertx = vertx;
        this.patience = patience;
    }

    /** A server that might speak HTTP/2 tells of a connection only with its first request, so only this machine's own programs get one. */
    public HttpServer server(HttpServerOptions options, boolean isForThisMachine) {
        return vertx.createHttpServer(options.setHttp2ClearTextEnabled(isForThisMachine))
                .connectionHandler(this::arrived);
    }

    private void arrived(HttpConnection connection) {
        connection.closeHandler(_ -> release(connection));
        StalledClient.watch(connection, patience);
        silent.add(connection);
    }

    /** The first handler of each request. Answers that a visitor asks for and never reads would pile up. */
    public void check(RoutingContext request) {
        HttpConnection connection = request.request().connection();
        StalledClient.expect(request.request());
        if (asking.addresses.containsKey(connection) && request.response().writeQueueFull()) {
            end(connection);
        } else {
            advanced(connection);
            request.next();
        }
    }

    public void advanced(HttpConnection connection) {
        if (release(connection)) {
            asking.add(connection);
        }
    }

    /** Takes it out of the budget, and returns whether it was in. */
    boolean release(HttpConnection connection) {
        return silent.remove(connection) || asking.remove(connection);
    }

    private void end(HttpConnection connection) {
        release(connection);
        Hangup.now(connection);
    }
}
