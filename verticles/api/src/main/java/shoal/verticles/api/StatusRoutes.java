package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import shoal.codec.base.NodeId;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import shoal.verticles.config.Profile;
import shoal.verticles.proof.VerdictFolder;
import tools.jackson.databind.node.ObjectNode;

/** Tells operators how the swarm is. */
record StatusRoutes(CommandBus bus, JsonBodies bodies, ModelRouter models, ApiMetrics counts, Profile profile) {
    void mount(Router router) {
        router.get("/v1/shoal/nodes").handler(this::nodes);
        router.get("/v1/shoal/plan").handler(this::plan);
        router.post("/v1/shoal/proof").handler(this::proof);
        router.get("/v1/shoal/evidence/:node").handler(this::evidence);
        router.get("/metrics").handler(this::metrics);
    }

    /** Lets a coordinator answer what only it knows. */
    void forward(Router router) {
        router.routeWithRegex("/v1/shoal/(nodes|plan|evidence/[^/]+|proof)")
                .handler(request -> models.forwardToAny(request)
                        .compose(answered -> answered
                                ? Future.succeededFuture()
                                : models.swarm()
                                        .compose(state -> Future.failedFuture(ApiException.notReady(state.trouble()))))
                        .onFailure(request::fail));
    }

    private void nodes(RoutingContext request) {
        models.forwardToLeader(request)
                .compose(answered -> answered
                        ? Future.succeededFuture()
                        : bus.ask(Addresses.SWARM_STATE, new Local.AskSwarm(true))
                                .onSuccess(state -> Replies.write(
                                        request,
                                        200,
                                        withCoordinator(SwarmPages.nodes(state), models.overviewOf(state)))))
                .onFailure(request::fail);
    }

    private static ObjectNode withCoordinator(ObjectNode json, ModelRouter.Overview swarm) {
        if (swarm.coordinator() instanceof NodeId id) {
            json.putObject("coordinator").put("id", id.toHex()).put("name", swarm.machine());
        }
        return json;
    }

    private void plan(RoutingContext request) {
        bus.ask(Addresses.PLAN, SwarmPages.askPlan(request))
                .onFailure(request::fail)
                .onSuccess(plan -> Replies.write(request, 200, SwarmPages.plan(plan)));
    }

    private void proof(RoutingContext request) {
        bodies.read(request)
                .compose(body -> bus.ask(Addresses.PROOF, SwarmPages.askProof(body)))
                .onFailure(request::fail)
                .onSuccess(proof -> Replies.write(request, 200, SwarmPages.proof(proof)));
    }

    private void evidence(RoutingContext request) {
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
        request.vertx()
                .fileSystem()
                .exists(file)
                .compose(exists -> exists
                        ? request.response()
                                .putHeader("Content-Type", "application/json")
                                .sendFile(file)
                        : Future.failedFuture(none))
                .onFailure(request::fail);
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
        bus.ask(Addresses.WORK, new Local.AskWork())
                .onFailure(request::fail)
                .onSuccess(work -> request.response()
                        .putHeader("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
                        .end(counts.scrape() + WorkMetrics.text(work)));
    }
}
