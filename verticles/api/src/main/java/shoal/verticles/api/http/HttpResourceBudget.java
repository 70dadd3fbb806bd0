package shoal.verticles.api.http;

import io.vertx.core.http.HttpVersion;
import io.vertx.ext.web.RoutingContext;
import java.util.HashMap;
import java.util.Map;
import java.util.function.Function;
import java.util.function.IntPredicate;

/**
 * Bounds what open requests hold of the process: the memory of their bodies, and a file descriptor each. A queue counts only requests, and
 * a few hundred with pictures would fill the heap. One event loop.
 */
public final class HttpResourceBudget {
    /** A body is held as bytes, as a tree, and later as tokens. */
    private static final int HEAP_PER_BODY_BYTE = 8;

    /** Smaller bodies are not counted, so that a question, or the order to stop an answer, always has room. */
    private static final int SMALL_BYTES = 8 << 10;

    /** One user leaves the rest to the others. */
    private static final double USERS_SHARE = 0.75;

    private final Function<RoutingContext, String> users;
    private final long capacityBytes;
    private final IntPredicate allowsConnections;
    private final Map<String, Long> byUser = new HashMap<>();
    private long heldBytes;
    private int open;

    public HttpResourceBudget(Function<RoutingContext, String> users) {
        this(
                users,
                Math.max(
                        2L * JsonBodyParser.MAX_WITH_IMAGES,
                        Runtime.getRuntime().maxMemory() / HEAP_PER_BODY_BYTE),
                FileDescriptorLimit::allow);
    }

    HttpResourceBudget(Function<RoutingContext, String> users, long capacityBytes, IntPredicate allowsConnections) {
        this.users = users;
        this.capacityBytes = capacityBytes;
        this.allowsConnections = allowsConnections;
    }

    /** Runs before the body is read. */
    public void reserve(RoutingContext request) {
        if (!allowsConnections.test(open + 1)) {
            if (request.request().version() == HttpVersion.HTTP_1_1) {
                request.response().putHeader("Connection", "close");
                request.addEndHandler(_ -> request.request().connection().shutdown());
            }
            throw ApiException.busy(
                    open
                            + " requests are open, and the system allows Shoal no more connections. Ask again later, or raise its limit of open files (ulimit -n)");
        }
        if (!request.response().closed()) {
            open++;
            request.addEndHandler(_ -> open--);
        }
        if (request.request().getHeader("Content-Length") instanceof String length) {
            charge(request, Long.parseLong(length));
        }
        request.next();
    }

    /** Runs after the body is read, since a chunked one has not told its length before. */
    public void settle(RoutingContext request) {
        if (!request.request().headers().contains("Content-Length")) {
            charge(request, request.body().length());
        }
        request.next();
    }

    private void charge(RoutingContext request, long bytes) {
        if (bytes <= SMALL_BYTES
                || bytes > JsonBodyParser.MAX_WITH_IMAGES
                || request.response().closed()) {
            return; // One that is too large gets its own refusal.
        }
        String user = users.apply(request);
        if (heldBytes + bytes > capacityBytes || byUser.getOrDefault(user, 0L) + bytes > USERS_SHARE * capacityBytes) {
            throw ApiException.busy("the queue is full: open requests hold " + (heldBytes >> 20)
                    + " MiB of this machine's memory. Ask again later, with fewer at a time");
        }
        count(user, bytes);
        request.addEndHandler(_ -> count(user, -bytes));
    }

    private void count(String user, long bytes) {
        heldBytes += bytes;
        byUser.merge(user, bytes, (before, more) -> before + more == 0 ? null : before + more);
    }
}
