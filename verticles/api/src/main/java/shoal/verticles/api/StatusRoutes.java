package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelState;
import shoal.core.lifecycle.RequestStatus;
import shoal.core.models.ModelFacts;
import shoal.core.models.SwarmModel;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestStatusJson;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.order.ModelLoad;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import shoal.verticles.proof.VerdictFolder;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tells operators how the swarm is.
 *
 * @param coordinating the profile of this machine's coordinators, which follows the roster
 */
record StatusRoutes(
        CommandBus bus, JsonBodyParser bodies, ModelRouter models, ApiMetrics counts, Supplier<Profile> coordinating) {
    void mount(Router router) {
        router.get("/v1/shoal/nodes").handler(this::nodes);
        router.get("/v1/shoal/loads").handler(this::loads);
        router.get("/v1/shoal/plan").handler(this::plan);
        router.post("/v1/shoal/proof").handler(this::proof);
        router.get("/v1/shoal/evidence/:node").handler(request -> atCoordinator(request, _ -> evidence(request)));
        router.get("/metrics").handler(this::metrics);
    }

    /** The coordinator that leads the request's model answers, and else the one here, or any. */
    private void atCoordinator(RoutingContext request, Function<CommandBus, Future<?>> answer) {
        String name = request.request().getParam("model", "");
        models.clusterView()
                .about(request, name)
                .compose(swarm -> {
                    ClusterState.Overview model = swarm.overview(name);
                    CommandBus here =
                            swarm.alone().cardsOf(model.file()).findAny().isEmpty()
                                    ? null
                                    : models.here().orSearching(model.file());
                    Predicate<CoordinatorStatus> knowsMore = card -> card.file().equals(model.file())
                            && !swarm.self().equals(model.leader())
                            && (card.leads() || here == null);
                    return models.proxy()
                            .offer(request, swarm, knowsMore, status -> status != 503)
                            .compose(answered -> answered
                                    ? Future.succeededFuture()
                                    : here == null
                                            ? Future.failedFuture(ApiException.notReady(
                                                    models.clusterView().spell(model.trouble())))
                                            : answer.apply(here).mapEmpty());
                })
                .onFailure(request::fail);
    }

    private void nodes(RoutingContext request) {
        atCoordinator(
                request,
                here -> here.ask(BusAddresses.SWARM_STATE, new StatusMessage.AskSwarm(true))
                        .onSuccess(state -> JsonResponses.write(
                                request,
                                200,
                                ClusterInfoRoutes.nodes(
                                        state,
                                        models.clusterView(),
                                        models.clusterView().user(request),
                                        state.leads() ? models.proxy().own() : null))));
    }

    private ObjectNode withCoordinator(ObjectNode json, @Nullable NodeId leader) {
        return leader == null
                ? json
                : json.set(
                        "coordinator",
                        OrderCodec.json(new ModelStatus.Coordinator(
                                leader.toHex(), models.clusterView().nameOf(leader))));
    }

    private void loads(RoutingContext request) {
        if (!models.demand().isOn()) {
            throw ApiException.notFound("a coordinator's role keeps its model loaded; shoal up loads models on demand");
        }
        models.clusterView()
                .whole(false)
                .compose(models.clusterView()::withUses)
                .onFailure(request::fail)
                .onSuccess(swarm -> {
                    ObjectNode json = JsonResponses.object();
                    json.putArray("models")
                            .addAll(swarm.loads().stream()
                                    .flatMap(load -> names(swarm, load))
                                    .toList());
                    JsonResponses.write(request, 200, json);
                });
    }

    /** Programs look for the name that they have asked, so each name of the weights has an entry. */
    private Stream<JsonNode> names(ClusterState swarm, ModelState state) {
        String name =
                models.clusterView().stored(state.file()).map(SwarmModel::name).orElse(state.file());
        return Stream.concat(
                Stream.of(load(state, name, null)),
                models.clusterView().namesOf(swarm, state).stream()
                        .filter(model -> !model.servedFile().equals(state.file()))
                        .map(model -> load(state, model.name(), name)));
    }

    private JsonNode load(ModelState state, String name, @Nullable String loadedAs) {
        RequestStatus wait = state.phase() == ModelState.Phase.LOADED
                ? null
                : models.clusterView().waitOf(state.file(), name);
        Optional<SwarmModel> model = models.clusterView().stored(state.file());
        return OrderCodec.json(new ModelLoad(
                name,
                state.phase().name().toLowerCase(Locale.ROOT),
                wait == null ? models.clusterView().spell(state.reason()) : wait.sentence(),
                model.map(SwarmModel::facts).map(ModelFacts::sizeBytes).orElse(0L),
                state.running(),
                state.expiresIn() instanceof Duration left ? Long.valueOf(left.toSeconds()) : null,
                wait == null ? null : RequestStatusJson.cause(wait),
                state.nodes().stream().map(this::spell).toList(),
                state.replicas().stream().map(this::spell).toList(),
                loadedAs));
    }

    private String spell(NodeId machine) {
        return models.clusterView().spell(machine.toShortHex());
    }

    private void plan(RoutingContext request) {
        StatusMessage.AskPlan wish = ClusterInfoRoutes.askPlan(request);
        atCoordinator(
                request,
                here -> here.ask(BusAddresses.PLAN, wish)
                        .onSuccess(plan -> JsonResponses.write(request, 200, OrderCodec.json(plan.report()))));
    }

    private void proof(RoutingContext request) {
        if (ApiKeyAuthenticator.personOf(request) != null) { // Its tokens would pass a daily limit by.
            throw ApiException.of(
                    403,
                    "permission_error",
                    "a person's key makes no proof. Run shoal doctor on a machine of the swarm");
        }
        atCoordinator(
                request,
                here -> bodies.read(request)
                        .compose(body -> here.ask(
                                BusAddresses.PROOF,
                                ClusterInfoRoutes.askProof(
                                        body, models.clusterView().user(request))))
                        .onSuccess(proof -> JsonResponses.write(request, 200, OrderCodec.json(proof))));
    }

    private Future<?> evidence(RoutingContext request) {
        Profile profile = coordinating.get();
        String node = request.pathParam("node");
        if (!profile.audit().publish() || Users.isPerson(models.clusterView().user(request))) {
            throw ApiException.of(
                    403,
                    "permission_error",
                    "evidence gives a prompt away, so it stays on the coordinator's disk. Ask its owner for the file, or to set audit.publish");
        }
        ApiException none = ApiException.of(
                404,
                "not_found",
                "this coordinator has no evidence against that node; /v1/shoal/nodes lists the ids under audits.liars");
        if (!node.matches("[0-9a-f]{64}")) {
            throw none;
        }
        String file = VerdictFolder.of(profile).evidenceOf(NodeId.parse(node)).toString();
        return request.vertx()
                .fileSystem()
                .exists(file)
                .compose(exists -> exists
                        ? request.response()
                                .putHeader("Content-Type", "application/json")
                                .sendFile(file)
                        : Future.failedFuture(none));
    }

    /** @param isClient false for a stranger, who learns no name of a machine or a model */
    void health(RoutingContext request, boolean isClient) {
        if (!models.isOpen()) {
            JsonResponses.write(
                    request,
                    503,
                    JsonResponses.object()
                            .put("status", "not ready")
                            .put("reason", "this machine is shutting down or restarting"));
            return;
        }
        models.clusterView()
                .about(request, "")
                .map(ClusterState::health)
                .onFailure(request::fail)
                .onSuccess(state -> {
                    ObjectNode health = JsonResponses.object().put("status", state.ready() ? "ok" : "not ready");
                    if (!state.ready()) {
                        health.put(
                                "reason",
                                isClient ? models.clusterView().spell(state.trouble()) : "ask with a key to learn why");
                    }
                    JsonResponses.write(
                            request,
                            state.ready() ? 200 : 503,
                            withCoordinator(health, isClient ? state.leader() : null));
                });
    }

    private void metrics(RoutingContext request) {
        Future.all(bus.coordinators().stream()
                        .map(each -> each.ask(BusAddresses.WORK, new StatusMessage.AskWork()))
                        .toList())
                .map(all -> all.<StatusMessage.Work>list().stream()
                        .reduce(StatusMessage.Work::and)
                        .orElse(StatusMessage.Work.NONE))
                .onFailure(request::fail)
                .onSuccess(work -> request.response()
                        .putHeader("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
                        .end(counts.scrape() + PrometheusMetrics.text(work)));
    }
}
