package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.core.lifecycle.Demand;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.lifecycle.LifecycleInput;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.models.Supply;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.KeepAliveTimer;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import tools.jackson.databind.node.ObjectNode;

/** Loads models on demand for requests, and tells their clients why they wait. One event loop. */
public final class OnDemandModelLoader {
    /** An unstored conversation has its KV cache only while its model is loaded, and an agent would read it again after each break. */
    private static final Duration UNSTORED_KEEP = Duration.ofHours(1);

    private static final long POLL_MILLIS = 20;
    private static final int MOST_POLLS = 250;

    private final Vertx vertx;
    private final CommandBus bus;
    private final boolean isOn;
    private final Duration interval;
    private int keepAliveSeconds;
    private boolean isSet;
    private final Map<Long, Waiter> waiting = new HashMap<>();

    private long requests;

    private static final class Waiter {
        final Promise<Void> admitted = Promise.promise();
        final Promise<String> refusal = Promise.promise();
        final Supplier<@Nullable RequestStatus> wait;

        /** The last reason that it was told. */
        String why = "";

        Waiter(Supplier<@Nullable RequestStatus> wait) {
            this.wait = wait;
        }
    }

    /**
     * @param isOn false for a role, whose model is always loaded
     * @param interval as {@link KeepAliveTimer#INTERVAL}
     * @param keepAliveSeconds {@code api.keepAliveSeconds}
     */
    public OnDemandModelLoader(Vertx vertx, CommandBus bus, boolean isOn, Duration interval, int keepAliveSeconds) {
        this.vertx = vertx;
        this.keepAliveSeconds = keepAliveSeconds;
        bus.listen(BusAddresses.KEEP_ALIVE, seconds -> {
            this.keepAliveSeconds = seconds;
            isSet = true;
        });
        isSet = keepAliveSeconds * 1000L != Demand.USUAL_KEEP_MILLIS;
        this.bus = bus;
        this.isOn = isOn;
        this.interval = interval;
        bus.listen(BusAddresses.DECISIONS, this::heard);
    }

    public boolean isOn() {
        return isOn;
    }

    /** Completes when the model is ready; never, if the client leaves before. It ends an earlier admission of the request. */
    Future<Void> acquire(
            WaitingClient request,
            ObjectNode body,
            ModelCard model,
            boolean isKept,
            Supplier<@Nullable RequestStatus> wait) {
        var wish = new LifecycleInput.Acquire(++requests, model.file(), keepMillis(request, body, isKept));
        var waiter = new Waiter(wait);
        if (request.admission instanceof Long earlier) {
            bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new LifecycleInput.Release(earlier));
        }
        request.admission = wish.request();
        if (request.isOver()) {
            return waiter.admitted.future();
        }
        var silence = new KeepAliveTimer(
                vertx,
                interval,
                () -> request.keepWaiting(
                        body,
                        Objects.requireNonNullElse(
                                wait.get(),
                                RequestStatus.of(RequestStatus.Kind.LOADING, model.name(), List.of(), ""))));
        waiting.put(wish.request(), waiter);
        request.refusal = waiter.refusal.future();
        request.onEnd(_ -> {
            silence.stop();
            waiting.remove(wish.request());
            bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new LifecycleInput.Release(wish.request()));
        });
        bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, wish);
        return waiter.admitted.future().andThen(_ -> {
            silence.stop();
            tellWhy(request, waiter.why);
        });
    }

    /** The setting does not unload a model of {@code up}. While it was never changed, it leaves an earlier request's wish alone. */
    private long keepMillis(WaitingClient request, ObjectNode body, boolean isKept) {
        long asked = request.mayManage() ? KeepAliveParser.millis(body) : Demand.UNSAID;
        if (asked == Demand.UNSAID && !isKept && !isSet && RequestFields.isUnstored(body)) {
            return UNSTORED_KEEP.toMillis();
        }
        if (asked != Demand.UNSAID || isKept || !isSet) {
            return asked;
        }
        return keepAliveSeconds < 0 ? Demand.FOREVER : keepAliveSeconds * 1000L;
    }

    /** A coordinator takes a node that has lost its file for one that is gone, and would send the user to switch it on. */
    <T> Future<T> blameFiles(ModelCard model, Throwable failure) {
        return !(failure instanceof ApiException refused && refused.status() == 503)
                ? Future.failedFuture(failure)
                : bus.ask(BusAddresses.SUPPLY, model.file())
                        .timeout(1, TimeUnit.SECONDS)
                        .otherwise(Supply.AT_HAND)
                        .compose(supply -> Future.failedFuture(
                                switch (supply.kind()) {
                                    case LOST -> ApiException.notReady(supply.refusalOf(model.name()));
                                    case CHECKING ->
                                        ApiException.notReady("the file of " + model.name()
                                                + " has changed, and is being checked. Ask again");
                                    case AT_HAND, COMING, UNHEARD, AWAY -> failure;
                                }));
    }

    /** Keeps a client from giving up until its turn in the model's queue. */
    Future<Void> keepWaiting(
            WaitingClient request, ObjectNode body, Supplier<@Nullable RequestStatus> wait, Future<Void> turn) {
        if (turn.isComplete() || request.isOver()) {
            return turn;
        }
        var silence = new KeepAliveTimer(
                vertx,
                interval,
                () -> request.keepWaiting(body, Objects.requireNonNullElse(wait.get(), RequestStatus.QUEUED)));
        request.onEnd(_ -> silence.stop());
        return turn.andThen(_ -> silence.stop());
    }

    static void tellWhy(WaitingClient request, String why) {
        if (!why.isEmpty()) {
            request.putHeader("Shoal-Waited", why.replaceAll("[^ -~]", "?"));
        }
    }

    private void heard(LifecycleEffect news) {
        if (news instanceof LifecycleEffect.Wait(long request, String why)
                && waiting.get(request) instanceof Waiter waiter) {
            waiter.why = waiter.wait.get() instanceof RequestStatus wait ? wait.sentence() : why;
        } else if (news instanceof LifecycleEffect.Admit(long request)
                && waiting.get(request) instanceof Waiter waiter) {

            waiter.admitted.tryComplete();
        } else if (news instanceof LifecycleEffect.Refuse(long request, String why)
                && waiting.remove(request) instanceof Waiter waiter) {
            waiter.admitted.tryFail(ApiException.notReady(why));
            waiter.refusal.complete(why);
        }
    }

    /** Completes when the model has left, or is found to stay for its running answers . */
    public Future<?> unload(ModelCard model) {
        return bus.clusterState(false)
                .map(swarm -> swarm.loadedAs(model.file()))
                .compose(file -> {
                    bus.tell(BusAddresses.CLUSTER_STATE_UPDATES, new LifecycleInput.Unload(file));
                    return awaitUnloaded(file, MOST_POLLS);
                });
    }

    private Future<?> awaitUnloaded(String file, int polls) {
        return bus.clusterState(false)
                .compose(swarm -> polls > 0
                                && swarm.loads().stream()
                                        .anyMatch(state -> state.file().equals(file)
                                                && state.running() == 0
                                                && Duration.ZERO.equals(state.expiresIn()))
                        ? vertx.timer(POLL_MILLIS)
                                .compose(_ -> awaitUnloaded(file, polls - 1))
                                .mapEmpty()
                        : Future.succeededFuture());
    }
}
