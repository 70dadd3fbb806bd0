package shoal.verticles.api.requests;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.bus.RequestIntakeMode;

/**
 * The requests of this machine's clients. The client's machine keeps the
 * list because it alone knows a request before its model is loaded, and could start it again at another coordinator. One event loop.
 */
public final class InFlightRequests {
    /** Ids are typed from a screen, so no two of these look alike. Without vowels they spell no word. */
    private static final String ID_LETTERS = "23456789bcdfghjkmnpqrstvwxz";

    private static final int ID_LENGTH = 6;

    private static final String ENDING =
            "this machine is shutting down or restarting. Ask again shortly, or ask another machine";

    private static final String RETRY_SECONDS = "10";

    /** After so many cancellations the event loop serves others. */
    private static final int BATCH = 100;

    private final Map<String, InFlightRequest> open = new LinkedHashMap<>();
    private RequestIntakeMode intake = RequestIntakeMode.OPEN;

    /** The caller must give it a response or a job, whose end closes it. @param origin null for a client of this machine */
    public InFlightRequest open(String user, String askedFile, String servedFile, @Nullable NodeId origin) {
        String id = unusedId();
        var request = new InFlightRequest(id, user, askedFile, servedFile, origin, () -> open.remove(id));
        open.put(id, request);
        return request;
    }

    /** Completes with how many requests were open. */
    public Future<Integer> steer(Vertx vertx, RequestIntakeMode next) {
        intake = next;
        int count = open.size();
        List<InFlightRequest> ending = next.phase() != RequestIntakeMode.Phase.CLOSED
                ? List.of()
                : open.values().stream()
                        .filter(each ->
                                !(each.isResumable && next.withSuccessor().contains(each.servedFile)))
                        .toList();
        return cancel(vertx, ending, ApiException.notReady(ENDING), _ -> {}).map(count);
    }

    /**
     * The newest go first, so that no queued request starts in a cancelled one's place.
     *
     * @param ends gets the result of each {@link InFlightRequest#cancel}
     */
    Future<Void> cancel(Vertx vertx, List<InFlightRequest> chosen, ApiException why, Consumer<Future<?>> ends) {
        int rest = Math.max(0, chosen.size() - BATCH);
        for (InFlightRequest request : chosen.subList(rest, chosen.size()).reversed()) {
            if (open.containsKey(request.id)) {
                ends.accept(request.cancel(why));
            }
        }
        return rest == 0
                ? Future.succeededFuture()
                : vertx.timer(1).compose(_ -> cancel(vertx, chosen.subList(0, rest), why, ends));
    }

    public boolean isOpen() {
        return intake.phase() == RequestIntakeMode.Phase.OPEN;
    }

    /** @param headers of the response @throws ApiException while the machine is about to end */
    public void requireOpen(BiConsumer<String, String> headers) {
        if (!isOpen()) {
            headers.accept("Retry-After", RETRY_SECONDS);
            throw ApiException.notReady(ENDING);
        }
    }

    /** Whether another machine's new job is taken. One that can move to a successor does not keep this machine from ending. */
    public boolean takesJobs(String file) {
        return isOpen() || intake.withSuccessor().contains(file);
    }

    private String unusedId() {
        var id = new StringBuilder();
        while (id.length() < ID_LENGTH) {
            id.append(ID_LETTERS.charAt(ThreadLocalRandom.current().nextInt(ID_LETTERS.length())));
        }
        return open.containsKey(id.toString()) ? unusedId() : id.toString();
    }

    /** The oldest comes first. */
    List<InFlightRequest> all() {
        return List.copyOf(open.values());
    }
}
