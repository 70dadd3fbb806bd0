package shoal.verticles.api.http;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import io.vertx.core.http.HttpConnection;
import io.vertx.core.net.SocketAddress;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.WeakHashMap;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.verticles.identity.SocketOwners;

/**
 * Tells whose program has opened a connection from this machine. The system lists all its sockets to answer, so one listing serves all
 * connections that have come meanwhile. One event loop.
 */
final class CallerAccounts {
    private static final Logger LOG = LoggerFactory.getLogger(CallerAccounts.class);

    enum Account {
        /** The one that runs Shoal. */
        OWN,
        OTHER,
        /** The system does not tell. */
        UNKNOWN
    }

    private final Map<HttpConnection, Future<Account>> known = new WeakHashMap<>();
    private final Map<SocketOwners.Socket, Promise<Account>> waiting = new HashMap<>();
    private boolean isListing;
    private boolean hasWarned;

    Future<Account> of(Vertx vertx, HttpConnection connection) {
        Future<Account> account = known.computeIfAbsent(
                connection,
                _ -> waiting.computeIfAbsent(
                                new SocketOwners.Socket(
                                        end(connection.remoteAddress()), end(connection.localAddress())),
                                _ -> Promise.promise())
                        .future());
        list(vertx);
        return account;
    }

    private static InetSocketAddress end(SocketAddress address) {
        return new InetSocketAddress(InetAddress.ofLiteral(address.hostAddress()), address.port());
    }

    private void list(Vertx vertx) {
        if (isListing || waiting.isEmpty()) {
            return;
        }
        isListing = true;
        var asked = Map.copyOf(waiting);
        waiting.clear();
        vertx.executeBlocking(() -> SocketOwners.ownOf(asked.keySet()), false).onComplete(listed -> {
            isListing = false;
            if (listed.failed() && !hasWarned) {
                hasWarned = true;
                LOG.warn(
                        "the system does not tell whose programs call the API: {}",
                        listed.cause().getMessage());
            }
            Set<SocketOwners.Socket> own = listed.result();
            asked.forEach((socket, account) -> account.complete(
                    listed.failed() ? Account.UNKNOWN : own.contains(socket) ? Account.OWN : Account.OTHER));
            list(vertx);
        });
    }
}
