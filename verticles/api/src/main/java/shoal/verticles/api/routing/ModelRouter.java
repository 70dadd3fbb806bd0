package shoal.verticles.api.routing;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.buffer.Buffer;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.Set;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.lifecycle.Routing;
import shoal.core.models.SwarmModel;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.requests.InFlightRequest;
import shoal.verticles.api.requests.InFlightRequests;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.LifecycleMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Routes a request to the coordinator that {@link Routing} names. Generations and embeddings are answered here, and only their jobs
 * travel, so that they outlive their coordinator. Any other request is handed on as it is. One event loop.
 */
public final class ModelRouter {
    /** A request whose coordinator has changed on its way waits for the load again.  */
    private static final int MOST_ADMISSIONS = 3;

    private final JsonBodyParser bodies;
    private final ClusterStateView clusterView;
    private final CoordinatorProxyClient proxy;
    private final LocalJobSubmitter own;
    private final OnDemandModelLoader demand;
    private final TokenQuotaMeter meter;
    private final InFlightRequests requests;
    private final RequestQueues queues;

    /** Answers a request for a model. A failure, thrown or returned, is sent to the client. */
    @FunctionalInterface
    public interface Route {
        Future<?> answer(RoutingContext request, ObjectNode body, ModelCard model);

        /** Reserves what the body will grow to, before the request is queued. The body has not been checked. */
        default void reserve(RequestFootprint footprint, ObjectNode body, ModelCard model) {
            footprint.reserve(
                    footprint.textBytes() * (body.path("n").asInt(1) - 1L), "a prompt for each of its choices");
        }
    }

    public ModelRouter(
            JsonBodyParser bodies,
            ClusterStateView clusterView,
            CoordinatorProxyClient proxy,
            LocalJobSubmitter own,
            OnDemandModelLoader demand,
            TokenQuotaMeter meter,
            InFlightRequests requests,
            RequestQueues queues) {
        this.queues = queues;
        this.requests = requests;
        this.meter = meter;
        this.bodies = bodies;
        this.clusterView = clusterView;
        this.proxy = proxy;
        this.own = own;
        this.demand = demand;
    }

    public ClusterStateView clusterView() {
        return clusterView;
    }

    public CoordinatorProxyClient proxy() {
        return proxy;
    }

    public LocalJobSubmitter here() {
        return own;
    }

    public RequestQueues queues() {
        return queues;
    }

    /** @throws ApiException while the machine is about to end */
    public void requireOpen(RoutingContext request) {
        requests.requireOpen(request.response()::putHeader);
    }

    public boolean isOpen() {
        return requests.isOpen();
    }

    public OnDemandModelLoader demand() {
        return demand;
    }

    /** For a route that needs the model's coordinator in its own process. */
    public Handler<RoutingContext> to(Route route) {
        return to(route, _ -> false);
    }

    /** @param meansDefault as in {@link Routing#find} */
    public Handler<RoutingContext> to(Route route, Predicate<String> meansDefault) {
        return request -> bodies.read(request)
                .compose(body -> answer(request, body, route, meansDefault, false))
                .onFailure(request::fail);
    }

    /** For a route that needs of a coordinator only what {@link #own} gives. */
    public Handler<RoutingContext> owning(Route route) {
        return owning(route, _ -> false);
    }

    public Handler<RoutingContext> owning(Route route, Predicate<String> meansDefault) {
        return request -> bodies.read(request)
                .compose(body -> answer(request, body, route, meansDefault, true))
                .onFailure(request::fail);
    }

    /** As {@link #owning}, for a body that has been read. */
    public Future<Boolean> answer(RoutingContext request, ObjectNode body, Route route) {
        return answer(request, body, route, _ -> false, true);
    }

    /**
     * Runs a job of a request that came by {@link #owning}, or with no request on this process's coordinator.
     *
     * @param awaited is told now and then what a silent answer waits for, in machines' names
     */
    public JobFailoverDriver own(
            @Nullable WaitingClient request,
            ModelCard model,
            JobMessage.Job job,
            Consumer<JobMessage> client,
            Consumer<RequestStatus> awaited) {
        TokenQuotaMeter.Tab tab = meter.open(
                TokenQuotaMeter.isFree(request)
                        ? ""
                        : request != null
                                ? request.user()
                                : job instanceof JobMessage.StartGeneration text
                                        ? text.client().user()
                                        : "");
        DetachedClient absent = request instanceof DetachedClient it ? it : null;
        ModelCard served = served(request, model);
        JobMessage.Job sent = job instanceof JobMessage.StartGeneration text
                ? text.of(clusterView.variant(model, served.file()))
                : job;
        var answer = new JobFailoverDriver(
                proxy,
                own,
                served,
                absent == null ? sent : sent.as(job.id(), absent.resumed()),
                tab,
                request == null ? null : request.footprint(),
                request != null && request.listed instanceof InFlightRequest open
                        ? open
                        : requests.open(job.user(), model.file(), served.file(), null),
                absent == null ? client : ((Consumer<JobMessage>) absent::hear).andThen(client),
                state -> awaited.accept(
                        clusterView.waitOf(served.file(), model.name()) instanceof RequestStatus wait
                                        && wait.needsMachine()
                                ? wait
                                : state.about(model.name(), clusterView::spell)));
        answer.begin(request == null || request.coordinator == null ? proxy.own() : request.coordinator);
        if (request != null) {
            request.refusal.onSuccess(answer::refuse);
        }
        return answer;
    }

    /** The coordinator for a request that came by {@link #to}. */
    public CommandBus coordinator(RoutingContext request, ModelCard model) {
        return own.require(served(clusterView.requester(request), model));
    }

    /** Tokenizes as the model would, for a request that came by {@link #to}. */
    public Future<JobMessage.Tokenized> tokenize(RoutingContext request, ModelCard model, JobMessage.Tokenize wish) {
        ModelCard served = served(clusterView.requester(request), model);
        return own.require(served)
                .ask(
                        BusAddresses.TOKENIZE,
                        wish.by(clusterView.user(request), clusterView.variant(model, served.file())));
    }

    /** A job without a request runs at whichever coordinator of its weights this process has. */
    private ModelCard served(@Nullable WaitingClient request, ModelCard model) {
        if (request != null && request.served != null) {
            return request.served;
        }
        String file = clusterView.hosts(model.file()).stream()
                .filter(host -> own.of(host) != null)
                .findFirst()
                .orElse(model.file());
        return new ModelCard(file, model.ready(), model.accepting(), model.facts(), model.preset());
    }

    /** As {@link #owning}, without an HTTP request. @param route starts the jobs, unless the whole request is handed on */
    public Future<Boolean> answer(DetachedClient request, ObjectNode body, Function<ModelCard, Future<?>> route) {
        return dispatch(request, body, _ -> {}, route, _ -> false, true);
    }

    private Future<Boolean> answer(
            RoutingContext request, ObjectNode body, Route route, Predicate<String> meansDefault, boolean isJob) {
        return dispatch(
                clusterView.requester(request),
                body,
                model -> {
                    if (isJob) {
                        route.reserve(RequestFootprint.of(request), body, model);
                    }
                },
                model -> route.answer(request, body, model),
                meansDefault,
                isJob);
    }

    /** The model stays loaded until the response is over. Another machine sees to that for what it hands on. */
    private Future<Boolean> dispatch(
            WaitingClient request,
            ObjectNode body,
            Consumer<ModelCard> reserve,
            Function<ModelCard, Future<?>> route,
            Predicate<String> meansDefault,
            boolean isJob) {
        if (isJob) {
            requests.requireOpen(request::putHeader);
            meter.requireTokens(request);
        }
        return clusterView
                .find(request.isForwarded(), body.path("model").asString(""), meansDefault)
                .compose(model -> {
                    reserve.accept(model);
                    return chooseServed(request, model).map(model);
                })
                .compose(model -> Future.future(done -> {
                    if (isJob && !request.isOver()) {
                        list(request, model, done::tryFail);
                    }
                    Future<Void> turn = turn(request, body, model, isJob);
                    // Another name of the weights may have been loaded meanwhile.
                    (turn.isComplete() ? turn : turn.compose(_ -> chooseServed(request, model)))
                            .compose(
                                    _ -> new Dispatch(request, body, model, route).admit(served(request, model), isJob))
                            .onComplete(
                                    done::tryComplete,
                                    failure -> done.tryFail(
                                            failure instanceof ApiException known ? explain(known, model) : failure));
                }));
    }

    private Future<Void> chooseServed(WaitingClient request, ModelCard model) {
        if (clusterView.hosts(model.file()).size() == 1) {
            request.served = model;
            return Future.succeededFuture();
        }
        return clusterView
                .of(request.isForwarded(), false)
                .onSuccess(swarm -> {
                    request.served = swarm.model(clusterView.servedAs(swarm, model.file(), request.isForwarded()));
                    if (request.listed != null) {
                        request.listed.servedAs(request.served.file());
                    }
                })
                .mapEmpty();
    }

    private void list(WaitingClient request, ModelCard model, Consumer<ApiException> fail) {
        InFlightRequest open = requests.open(
                request.user(), model.file(), served(request, model).file(), request.forwarder());
        request.listed = open;
        open.answers(fail);
        request.onEnd(_ -> open.answered());
        if (request instanceof DetachedClient absent) {
            open.recordedBy(absent.copied());
        }
    }

    /** A request that is handed on, or taken over, has had its turn at another machine. */
    private Future<Void> turn(WaitingClient request, ObjectNode body, ModelCard model, boolean isJob) {
        if (request.isForwarded() || request.isTakenOver()) {
            return Future.succeededFuture();
        }
        JsonNode prompts = body.path("prompt");
        int jobs =
                body.path("n").asInt(1) * (prompts.isArray() && !prompts.path(0).isNumber() ? prompts.size() : 1);
        return demand.keepWaiting(
                request,
                body,
                waitOf(request, model),
                queues.turn(
                        request,
                        isJob ? RequestQueues.Work.JOBS : RequestQueues.Work.QUESTIONS,
                        served(request, model).file(),
                        jobs));
    }

    private Supplier<@Nullable RequestStatus> waitOf(WaitingClient request, ModelCard asked) {
        return () -> clusterView.waitOf(served(request, asked).file(), asked.name());
    }

    /** One request on its way to the coordinator of the model that serves it. */
    private final class Dispatch {
        private final WaitingClient request;
        private final ObjectNode body;
        private final ModelCard asked;
        private final Function<ModelCard, Future<?>> route;
        private long sinceNanos;
        private @Nullable Throwable lost;
        private int admissions;

        Dispatch(WaitingClient request, ObjectNode body, ModelCard asked, Function<ModelCard, Future<?>> route) {
            this.asked = asked;
            this.request = request;
            this.body = body;
            this.route = route;
        }

        Future<Boolean> admit(ModelCard model, boolean isJob) {
            if (request.isOver()) {
                return Future.succeededFuture(true); // No end of the response would release the model.
            }
            if (isJob) {
                meter.requireTokens(request); // They may have run out while it was queued, and then no model is loaded.
            }
            SwarmModel listed = clusterView.stored(model.file()).orElse(null);
            if (!demand.isOn() || request.isForwarded() || listed == null) {
                return begin(new Routing.Wish(model.file(), isJob, null, Set.of()));
            }
            boolean isFirst = ++admissions == 1;
            return demand.acquire(request, body, model, listed.kept(), waitOf(request, asked))
                    .compose(
                            _ -> begin(new Routing.Wish(model.file(), isJob, null, Set.of()))
                                    .recover(failure ->
                                            isFirst ? demand.blameFiles(model, failure) : Future.failedFuture(failure)),
                            refusal -> isFirst ? retry(model, isJob, refusal) : Future.failedFuture(refusal));
        }

        /** The name under which the weights were to be loaded may have been removed, and the machine with the files may only sleep. */
        private Future<Boolean> retry(ModelCard model, boolean isJob, Throwable refusal) {
            return clusterView
                    .of(request.isForwarded(), false)
                    .compose(swarm -> swarm.inventory().model(model.file()).isEmpty()
                                    && swarm.inventory().model(asked.file()).isPresent()
                            ? chooseServed(request, asked).compose(_ -> admit(served(request, asked), isJob))
                            : wake(swarm, model)
                                    .otherwise(false)
                                    .compose(woke -> woke ? admit(model, isJob) : Future.failedFuture(refusal)));
        }

        private Future<Boolean> begin(Routing.Wish wish) {
            return clusterView.of(request.isForwarded(), false).compose(swarm -> {
                sinceNanos = System.nanoTime();
                ModelCard model = swarm.model(wish.file());
                return model.ready()
                        ? follow(swarm, wish, false)
                        : (admissions > 1
                                        ? Future.succeededFuture(false)
                                        : wake(swarm, model).otherwise(false))
                                .compose(_ -> {
                                    sinceNanos = System.nanoTime();
                                    return look(wish, false);
                                });
            });
        }

        /** Holds the request back while sleeping nodes are woken for it. */
        private Future<Boolean> wake(ClusterState swarm, ModelCard model) {
            return swarm.self().equals(swarm.overview(model.file()).leader())
                            && own.of(model.file()) instanceof CommandBus bus
                    ? bus.ask(BusAddresses.NEED_NODES, new LifecycleMessage.NeedNodes(_ -> {}))
                    : request.isForwarded() ? Future.succeededFuture(false) : proxy.wake();
        }

        private Future<Boolean> look(Routing.Wish wish, boolean confirmed) {
            return clusterView.of(request.isForwarded(), confirmed).compose(swarm -> follow(swarm, wish, confirmed));
        }

        /** Only a confirmed cluster state refuses. The machine that has handed a request on does the waiting. */
        private Future<Boolean> follow(ClusterState swarm, Routing.Wish wish, boolean confirmed) {
            if (request.isOver()) {
                return Future.succeededFuture(true); // It was cancelled while it waited.
            }
            if (request.refusal.result() instanceof String why) {
                return Future.failedFuture(ApiException.notReady(why));
            }
            if (wish.isJob()) {
                meter.requireTokens(request); // The same after the wait for the model.
            }
            Duration waited =
                    request.isForwarded() ? Routing.TAKE_OVER : Duration.ofNanos(System.nanoTime() - sinceNanos);
            ModelCard model = swarm.model(wish.file());
            request.served = model;
            // A name that was removed meanwhile keeps the system prompt that it was asked with.
            ModelCard named = asked.file().equals(model.file())
                    ? model
                    : swarm.inventory().model(asked.file()).isPresent() ? swarm.model(asked.file()) : asked;
            return switch (Routing.route(swarm, wish, waited)) {
                case Routing.Route.Here() -> route.apply(named).map(true);
                case Routing.Route.There(NodeId there, boolean asJob)
                when asJob -> {
                    request.coordinator = there;
                    yield route.apply(named).map(true);
                }
                case Routing.Route.There(NodeId there, boolean _) ->
                    addressed(named)
                            .compose(sent -> proxy.handOnWhole(request, sent, there, model.file())
                                    .recover(failure -> {
                                        lost = failure; // Until the first byte of the answer, a standby can get the
                                        // request.
                                        return look(wish.without(there), false);
                                    }));
                case Routing.Route.Wait() ->
                    proxy.vertx().timer(CoordinatorProxyClient.WATCH_MILLIS).compose(_ -> look(wish, false));
                case Routing.Route.Refuse _ when !confirmed -> look(wish, true);
                case Routing.Route.Refuse _
                when admissions > 0
                        && admissions < MOST_ADMISSIONS
                        && lost == null
                        && clusterView.stored(wish.file()).isPresent()
                        && swarm.loads().stream()
                                .anyMatch(load -> load.file().equals(wish.file()) && load.advances()) ->
                    admit(model, wish.isJob());
                case Routing.Route.Refuse(String why) ->
                    Future.failedFuture(
                            lost == null
                                    ? ApiException.notReady(clusterView.spell(why))
                                    : ApiException.of(
                                            502,
                                            "server_error",
                                            "the machine that coordinates this model did not answer: "
                                                    + clusterView.spell(String.valueOf(lost.getMessage()))
                                                    + "; ask again"));
            };
        }

        /** The other machine may have another default. Null if the body will do as it came. */
        private Future<@Nullable Buffer> addressed(ModelCard model) {
            return model.file().equals(body.path("model").asString("")) && lost == null && request.hasRawBody()
                    ? Future.succeededFuture(null)
                    : bodies.onWorker(
                            request.user(),
                            () -> Buffer.buffer(
                                    JsonMapper.shared().writeValueAsBytes(body.put("model", model.file()))));
        }
    }

    /** As {@link ClusterStateView#explain}, unless this machine shuts down, which is then the cause. */
    public ApiException explain(ApiException failure, ModelCard model) {
        return requests.isOpen() ? clusterView.explain(failure, model) : failure;
    }
}
