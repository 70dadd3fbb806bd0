package shoal.verticles.api.http;

import io.vertx.core.http.HttpVersion;
import io.vertx.ext.web.RoutingContext;
import java.util.HashMap;
import java.util.Map;
import java.util.function.IntPredicate;

/**
 * Bounds what open requests hold of the process: the memory of their {@link RequestFootprint}s, and a file descriptor each. A queue counts
 * only requests, and a few hundred with pictures or documents would fill the heap.
 */
public final class HttpResourceBudget {
    /** A body is held as bytes, as a tree, and later as tokens. */
    static final int HEAP_PER_BODY_BYTE = 8;

    /** One user leaves the rest to the others. */
    private static final double USERS_SHARE = 0.75;

    /** New requests leave this part of a share free. The queue behind a request would else take the room for its documents. */
    private static final double KEPT_FOR_GROWTH = 0.25;

    private static final String BODY = "its body";

    private final long capacityBytes;
    private final IntPredicate allowsConnections;
    private final Map<String, Long> byUser = new HashMap<>();
    private long heldBytes;

    /** Of the server's event loop. */
    private int open;

    public HttpResourceBudget() {
        this(
                Math.max(
                        2L * JsonBodyParser.MAX_WITH_IMAGES,
                        Runtime.getRuntime().maxMemory() / HEAP_PER_BODY_BYTE),
                FileDescriptorLimit::allow);
    }

    public HttpResourceBudget(long capacityBytes, IntPredicate allowsConnections) {
        this.capacityBytes = capacityBytes;
        this.allowsConnections = allowsConnections;
    }

    /** For a request that does not come by HTTP. The caller closes it. */
    public RequestFootprint open(String user) {
        return new RequestFootprint(this, user);
    }

    /** Returns a request's footprint, which ends with its response. */
    RequestFootprint attach(RoutingContext request, String user) {
        if (request.get(RequestFootprint.KEY) instanceof RequestFootprint known) {
            return known;
        }
        RequestFootprint footprint = open(user);
        request.put(RequestFootprint.KEY, footprint);
        if (request.response().closed() || request.response().ended()) {
            footprint.close();
        } else {
            request.addEndHandler(_ -> footprint.close());
        }
        return footprint;
    }

    /** Runs before the body is read. */
    public void reserve(RoutingContext request, String user) {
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
        RequestFootprint footprint = attach(request, user);
        // A body that is too large gets its own refusal.
        if (request.request().getHeader("Content-Length") instanceof String length
                && Long.parseLong(length) <= JsonBodyParser.MAX_WITH_IMAGES) {
            footprint.admit(Long.parseLong(length), BODY);
        }
        request.next();
    }

    /** Runs after the body is read, since a chunked one has not told its length before. */
    public static void settle(RoutingContext request) {
        if (!request.request().headers().contains("Content-Length")) {
            RequestFootprint.of(request).admit(Math.max(0, request.body().length()), BODY);
        }
        request.next();
    }

    /** The most that one user, and so one request, may hold. */
    long shareBytes() {
        return (long) (USERS_SHARE * capacityBytes);
    }

    /** Lets one request grow from so many bytes to so many. @param isNew whether it has yet to join a queue */
    synchronized void charge(String user, long before, long after, boolean isNew, String cause) {
        long share = shareBytes();
        if (after > share) {
            throw ApiException.tooLarge("with " + cause + " the request comes to " + mebibytes(after)
                    + " MiB, and this machine has room for " + (share >> 20) + ". Split it into several");
        }
        long more = after - before;
        long kept = isNew ? (long) (KEPT_FOR_GROWTH * share) : 0;
        if (more > 0
                && !(fits(heldBytes - before, after, capacityBytes, kept)
                        && fits(byUser.getOrDefault(user, 0L) - before, after, share, kept))) {
            throw ApiException.busy("the queue is full: open requests hold " + (heldBytes >> 20)
                    + " MiB of this machine's memory, and this one needs " + mebibytes(more) + " MiB more for " + cause
                    + ". Ask again later, with fewer at a time");
        }
        release(user, -more);
    }

    /** A request that is alone need keep no room for others. */
    private static boolean fits(long others, long own, long limit, long kept) {
        return others + own <= (others == 0 ? limit : limit - kept);
    }

    synchronized void release(String user, long bytes) {
        heldBytes -= bytes;
        if (byUser.merge(user, -bytes, Long::sum) == 0) {
            byUser.remove(user);
        }
    }

    private static long mebibytes(long bytes) {
        return Math.ceilDiv(bytes, 1 << 20);
    }
}
