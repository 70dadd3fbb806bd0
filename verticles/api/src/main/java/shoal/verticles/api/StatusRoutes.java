package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.Locale;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import shoal.codec.base.NodeId;
import shoal.codec.residency.ModelState;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.membership.SwarmModel;
import shoal.verticles.proof.VerdictFolder;
import tools.jackson.databind.node.ObjectNode;

/**
 * Tells operators how the swarm is.
 *
 * @param coordinating the profile of this machine's coordinators, which follows the roster
 */
record StatusRoutes(
        CommandBus bus, JsonBodies bodies, ModelRouter models, ApiMetrics counts, Supplier<Profile> coordinating) {
    void mount(Router router) {
        router.get("/v1/shoal/nodes").handler(this::nodes);
        router.get("/v1/shoal/loads").handler(this::loads);
        router.get("/v1/shoal/plan").handler(this::plan);
        router.post("/v1/shoal/proof").handler(this::proof);
        router.get("/v1/shoal/evidence/:node").handler(request -> atCoordinator(request, _ -> evidence(request)));
        router.get("/metrics").handler(this::metrics);
    }

    /** Answers by this machine's coordinator of the request's model. A member first lets the one that leads answer. */
    private void atCoordinator(RoutingContext request, Function<CommandBus, Future<?>> answer) {
        models.swarm(request)
                .compose(own -> (models.isMember() && !own.state().leads()
                                ? models.forwardToAny(request)
                                : Future.succeededFuture(false))
                        .compose(answered -> answered
                                ? Future.succeededFuture()
                                : own.bus() instanceof CommandBus here
                                        ? answer.apply(here)
                                        : Future.failedFuture(ApiException.notReady(
                                                own.state().trouble()))))
                .onFailure(request::fail);
    }

    private void nodes(RoutingContext request) {
        models.forwardToLeader(request).onFailure(request::fail).onSuccess(answered -> {
            if (!answered) {
                atCoordinator(
                        request,
                        here -> here.ask(Addresses.SWARM_STATE, new Local.AskSwarm(true))
                                .onSuccess(state -> Replies.write(
                                        request,
                                        200,
                                        withCoordinator(SwarmPages.nodes(state, models), models.overviewOf(state)))));
            }
        });
    }

    private static ObjectNode withCoordinator(ObjectNode json, ModelRouter.Overview swarm) {
        if (swarm.coordinator() instanceof NodeId id) {
            json.putObject("coordinator").put("id", id.toHex()).put("name", swarm.machine());
        }
        return json;
    }

    private void loads(RoutingContext request) {
        if (!models.demand().isOn()) {
            throw ApiException.notFound("a coordinator's role keeps its model loaded; shoal up loads models on demand");
        }
        models.demand().loads().onFailure(request::fail).onSuccess(loads -> {
            ObjectNode json = Replies.object();
            json.putArray("models")
                    .addAll(loads.models().stream().map(this::load).toList());
            Replies.write(request, 200, json);
        });
    }

    private ObjectNode load(ModelState state) {
        Optional<SwarmModel> model = models.stored(state.file());
        ObjectNode json = Replies.object()
                .put("name", model.map(SwarmModel::name).orElse(state.file()))
                .put("state", state.phase().name().toLowerCase(Locale.ROOT))
                .put("reason", models.spell(state.reason()))
                .put(
                        "size",
                        model.map(SwarmModel::facts)
                                .map(Local.ModelFacts::sizeBytes)
                                .orElse(0L))
                .put("requests", state.running())
                .put("expires_in", state.expiresIn() instanceof Duration left ? Long.valueOf(left.toSeconds()) : null);
        state.nodes().stream().map(id -> models.spell(id.toShortHex())).forEach(json.putArray("machines")::add);
        state.replicas().stream().map(id -> models.spell(id.toShortHex())).forEach(json.putArray("replicas")::add);
        return json;
    }

    private void plan(RoutingContext request) {
        Local.AskPlan wish = SwarmPages.askPlan(request);
        atCoordinator(
                request,
                here -> here.ask(Addresses.PLAN, wish)
                        .onSuccess(plan -> Replies.write(request, 200, SwarmPages.plan(plan))));
    }

    private void proof(RoutingContext request) {
        atCoordinator(
                request,
                here -> bodies.read(request)
                        .compose(body -> here.ask(Addresses.PROOF, SwarmPages.askProof(body)))
                        .onSuccess(proof -> Replies.write(request, 200, SwarmPages.proof(proof))));
    }

    private Future<?> evidence(RoutingContext request) {
        Profile profile = coordinating.get();
        String node = request.pathParam("node");
        if (!profile.audit().publish()) {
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

    void health(RoutingContext request) {
        models.overview(request).onFailure(request::fail).onSuccess(state -> {
            ObjectNode health = Replies.object().put("status", state.ready() ? "ok" : "not ready");
            if (!state.ready()) {
                health.put("reason", state.trouble());
            }
            Replies.write(request, state.ready() ? 200 : 503, withCoordinator(health, state));
        });
    }

    private void metrics(RoutingContext request) {
        Future.all(bus.coordinators().stream()
                        .map(each -> each.ask(Addresses.WORK, new Local.AskWork()))
                        .toList())
                .map(all ->
                        all.<Local.Work>list().stream().reduce(Local.Work::and).orElse(Local.Work.NONE))
                .onFailure(request::fail)
                .onSuccess(work -> request.response()
                        .putHeader("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
                        .end(counts.scrape() + WorkMetrics.text(work)));
    }
}
