package shoal.verticles.api.http;

import io.vertx.core.Future;
import io.vertx.ext.web.RoutingContext;
import java.util.Objects;

/**
 * What one request holds of the {@link HttpResourceBudget}: its body, and all that the body unpacks to. Each part is counted before
 * it is made, in bytes of a body that would take as much memory. Thread-safe.
 */
public final class RequestFootprint {
    /** Smaller requests are not counted, so that a question, or the order to stop an answer, always has room. */
    private static final int SMALL_BYTES = 8 << 10;

    static final String KEY = RequestFootprint.class.getName();

    private final HttpResourceBudget budget;
    private final String user;
    private long bytes;
    private long textBytes;

    /** The part of the bytes that is counted ahead, and not made yet. */
    private long reservedBytes;

    /** The request itself, and each piece of work that may outlast it. */
    private int holders = 1;

    RequestFootprint(HttpResourceBudget budget, String user) {
        this.budget = budget;
        this.user = user;
    }

    /** Of a request whose body has been read. */
    public static RequestFootprint of(RoutingContext request) {
        return Objects.requireNonNull(request.get(KEY), "only a request with a body has a footprint");
    }

    String user() {
        return user;
    }

    /**
     * Counts more bytes of a request that has been admitted. It uses up what was {@linkplain #reserve reserved} first.
     *
     * @param cause what needs them, such as "its documents"
     * @throws ApiException 429 if other requests leave no room, 413 if there could never be any
     */
    public synchronized void add(long more, String cause) {
        long covered = Math.min(more, reservedBytes);
        charge(more - covered, false, cause);
        reservedBytes -= covered;
    }

    /** As {@link #add}, for a request that arrives. It is refused sooner, so that admitted ones have room to grow. */
    synchronized void admit(long more, String cause) {
        charge(more, true, cause);
    }

    /**
     * Counts at arrival what the request will add at its turn, when its status may have been sent. What could never fit is left to
     * the request's reader, which may name a field that is wrong.
     */
    public synchronized void reserve(long more, String cause) {
        if (more > 0 && bytes + more <= budget.shareBytes()) {
            admit(more, cause);
            reservedBytes += more;
        }
    }

    /** Gives all bytes back, since another footprint counts them from now on. */
    public synchronized void clear() {
        if (holders > 0) {
            budget.release(user, counted(bytes));
            bytes = 0;
            reservedBytes = 0;
        }
    }

    private void charge(long more, boolean isNew, String cause) {
        if (holders == 0) {
            throw ApiException.refused("the client has left");
        }
        budget.charge(user, counted(bytes), counted(bytes + more), isNew, cause);
        bytes += more;
    }

    /** As {@link #add}, for text that joins the prompt. It also counts against the limit on a request's text. */
    public synchronized void addText(long more, String cause) {
        if (textBytes + more > JsonBodyParser.MAX_BYTES) {
            throw ApiException.tooLarge("the request has more than " + (JsonBodyParser.MAX_BYTES >> 20)
                    + " MiB of text with " + cause + ". Send less at a time");
        }
        add(more, cause);
        textBytes += more;
    }

    /** Tells how much of the body is text. The body is counted already. */
    synchronized void setText(long ofBody) {
        textBytes = ofBody;
    }

    public synchronized long textBytes() {
        return textBytes;
    }

    /** Keeps the bytes counted until the work is done, since a worker's queue holds a request whose client has left. */
    public synchronized <T> Future<T> holdDuring(Future<T> work) {
        if (holders > 0) {
            holders++;
            work.onComplete(_ -> close());
        }
        return work;
    }

    /** The request is over. Call it once. */
    public synchronized void close() {
        if (--holders == 0) {
            budget.release(user, counted(bytes));
        }
    }

    private static long counted(long bytes) {
        return bytes <= SMALL_BYTES ? 0 : bytes;
    }

    /** The length of a text in UTF-8, without a copy of it. */
    public static long bytesOf(String text) {
        long bytes = 0;
        for (int at = 0; at < text.length(); at++) {
            char unit = text.charAt(at);
            bytes += unit < 0x80 ? 1 : unit < 0x800 || Character.isSurrogate(unit) ? 2 : 3;
        }
        return bytes;
    }
}
