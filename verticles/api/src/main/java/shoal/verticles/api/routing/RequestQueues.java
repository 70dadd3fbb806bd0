package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Iterator;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelServingNodes;
import shoal.core.lifecycle.Runner;
import shoal.core.serving.RequestQueue;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;

/** Holds requests in a {@link RequestQueue} for each model until their turn, and refuses those that find no room. One event loop. */
public final class RequestQueues {
    /** Quick questions, such as for a count of tokens, do not wait behind a model's answers. */
    public enum Work {
        JOBS,
        QUESTIONS,
        DOCUMENTS
    }

    private record Key(Work work, String model) {}

    private final Vertx vertx;
    private final Supplier<Profile.Coordinator> settings;
    private final Set<Promise<Void>> waiting = new HashSet<>();
    private final Map<Key, RequestQueue<Promise<Void>>> queues = new HashMap<>();

    /** By each model's file, as its leader has last told. */
    private final Map<String, Integer> pipelines = new HashMap<>();

    /** @param settings are read whenever a queue has been empty */
    public RequestQueues(Vertx vertx, CommandBus bus, Supplier<Profile.Coordinator> settings, ApiMetrics metrics) {
        this.vertx = vertx;
        this.settings = settings;
        metrics.countWaiting(waiting::size);
        bus.listen(BusAddresses.RUNNERS, runners -> runners.values().forEach(this::heard));
        bus.listen(BusAddresses.OWN_RUNNER, this::heard);
    }

    private void heard(Runner runner) {
        ModelServingNodes nodes = runner.nodes();
        if (!nodes.placed().isEmpty() && runner.card() instanceof CoordinatorStatus card) {
            Integer before = pipelines.put(card.file(), nodes.pipelines());
            RequestQueue<Promise<Void>> queue = queues.get(new Key(Work.JOBS, card.file()));
            if (queue != null && !Objects.equals(before, nodes.pipelines())) {
                queue.setPipelines(nodes.pipelines());
                advance(queue);
            }
        }
    }

    private RequestQueue<Promise<Void>> open(Key key) {
        var queue = new RequestQueue<Promise<Void>>(
                settings.get().sequences(), settings.get().queue());
        queue.setPipelines(key.work == Work.JOBS ? pipelines.getOrDefault(key.model, 1) : 1);
        return queue;
    }

    /**
     * Completes at the request's turn; never, if its response ends before. The request keeps its place until then.
     *
     * @param jobs how many answers it asks for
     */
    public Future<Void> turn(WaitingClient request, Work work, String model, int jobs) {
        Promise<Void> turn = Promise.promise();
        if (request.isOver()) {
            return turn.future();
        }
        var key = new Key(work, model);
        RequestQueue<Promise<Void>> queue = queues.computeIfAbsent(key, this::open);
        if (!queue.offer(turn, request.user(), jobs)) {
            return Future.failedFuture(
                    ApiException.busy("the queue is full: " + settings.get().queue()
                            + " requests may wait beside those that run. Ask again later, or raise coordinator.queue"));
        }
        waiting.add(turn);
        turn.future().onComplete(_ -> waiting.remove(turn));
        request.onEnd(failure -> leave(key, queue, turn, failure.orElse(null)));
        advance(queue);
        return turn.future();
    }

    private void leave(Key key, RequestQueue<Promise<Void>> queue, Promise<Void> turn, @Nullable Throwable failure) {
        waiting.remove(turn);
        boolean wasUnavailable =
                failure instanceof ApiException known && (known.status() == 502 || known.status() == 503);
        refuse(queue.remove(turn, wasUnavailable).iterator(), failure);
        if (queue.size() == 0) {
            queues.remove(key, queue);
        } else {
            vertx.runOnContext(_ -> advance(queue)); // Requests that end at once must not deepen the stack.
        }
    }

    /** Each refusal is a task of its own, so that thousands do not hold the event loop. */
    private void refuse(Iterator<Promise<Void>> rest, @Nullable Throwable failure) {
        if (rest.hasNext()) {
            rest.next().fail(failure);
            vertx.runOnContext(_ -> refuse(rest, failure));
        }
    }

    private static void advance(RequestQueue<Promise<Void>> queue) {
        while (queue.poll() instanceof Promise<Void> turn) {
            turn.complete();
        }
    }
}
