package shoal.verticles.api.entrance;

import io.vertx.core.AsyncResult;
import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.http.HttpServer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.core.http.HttpServerRequest;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.codec.base.Endpoint;
import shoal.verticles.api.http.AnonymousConnectionLimiter;
import shoal.verticles.identity.ServerKeys;

/** The HTTP servers beside the one on {@code api.host}. One event loop, and one change at a time. */
final class Listeners {
    private static final Logger LOG = LoggerFactory.getLogger(Listeners.class);
    private static final int PORTS_TRIED = 20;

    /** @param port the wanted one; HTTPS takes the next free one */
    record Place(String host, int port, boolean isSecure) {}

    private final AnonymousConnectionLimiter visitors;
    private final Handler<HttpServerRequest> router;
    private final ServerKeys keys;
    private final Map<Place, HttpServer> open = new HashMap<>();
    private final Map<Place, String> troubles = new LinkedHashMap<>();

    Listeners(AnonymousConnectionLimiter visitors, Handler<HttpServerRequest> router, ServerKeys keys) {
        this.visitors = visitors;
        this.router = router;
        this.keys = keys;
    }

    /** Opens these, and closes the others with their connections. It never fails. */
    Future<EntranceInput.Listening> keep(Set<Place> wanted) {
        troubles.keySet().retainAll(wanted);
        Future<?> done = Future.succeededFuture();
        for (Place place : List.copyOf(open.keySet())) {
            if (!wanted.contains(place) && open.remove(place) instanceof HttpServer server) {
                LOG.info("no longer serves the page at {}", origin(place.isSecure, place.host, server.actualPort()));
                done = done.transform(_ -> server.close());
            }
        }
        for (Place place : wanted) {
            if (!open.containsKey(place)) {
                done = done.transform(_ -> listen(place, place.port)).andThen(tried -> note(place, tried));
            }
        }
        return done.otherwiseEmpty().map(_ -> state());
    }

    private Future<HttpServer> listen(Place place, int port) {
        var options = new HttpServerOptions();
        return visitors.server(place.isSecure ? keys.secure(options) : options, false)
                // A device that lacks the authority ends each handshake.
                .exceptionHandler(failure -> LOG.debug("a connection failed: {}", failure.toString()))
                .requestHandler(router)
                .listen(port, place.host)
                .recover(failure -> place.isSecure && port != 0 && port < Math.min(65_535, place.port + PORTS_TRIED)
                        ? listen(place, port + 1)
                        : Future.failedFuture(failure));
    }

    private void note(Place place, AsyncResult<?> tried) {
        if (tried.result() instanceof HttpServer server) {
            open.put(place, server);
            troubles.remove(place);
            LOG.info("serves the page at {}", origin(place.isSecure, place.host, server.actualPort()));
            return;
        }
        String trouble = "TCP " + new Endpoint(place.host, place.port) + " cannot be used: "
                + tried.cause().getMessage() + ". Choose another with "
                + (place.isSecure ? "api.httpsPort." : "api.port.");
        if (!trouble.equals(troubles.put(place, trouble))) {
            LOG.warn("{}", trouble);
        }
    }

    private EntranceInput.Listening state() {
        var ports = new HashMap<Place, Integer>();
        open.forEach((place, server) -> ports.put(place, server.actualPort()));
        return new EntranceInput.Listening(ports, List.copyOf(troubles.values()));
    }

    /** As a browser writes it. */
    static String origin(boolean isSecure, String host, int port) {
        return (isSecure ? "https://" : "http://")
                + (host.contains(":") ? "[" + host + "]" : host)
                + (port == (isSecure ? 443 : 80) ? "" : ":" + port);
    }
}
