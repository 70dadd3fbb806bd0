package shoal.verticles.api;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.core.expert.GatekeeperTraining;
import shoal.core.lifecycle.ModelCard;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.routing.CoordinatorProxyServer;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.ExpertPredictorQuery;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Announces prompts to the gatekeeper, and shows and trains it. */
record ExpertPredictorRoutes(ModelRouter models) {
    void mount(Router router) {
        router.post("/v1/shoal/prefetch").handler(models.to(this::prefetch));
        router.post("/v1/shoal/gatekeeper").handler(models.to(this::gatekeeper));
    }

    private Future<?> prefetch(RoutingContext request, ObjectNode body, ModelCard model) {
        return models.coordinator(request, model)
                .ask(BusAddresses.ANNOUNCE_PROMPT, new ExpertPredictorQuery.AnnouncePrompt(text(body)))
                // Which clusters a word matches, and how well, tells of everybody's earlier prompts.
                .map(told -> CoordinatorProxyServer.asksOnly(request.request()) || isOfPerson(request)
                        ? new ExpertPredictorQuery.ExpertPredictorReport(
                                Map.of("paging", told.report().getOrDefault("paging", false)))
                        : told)
                .onSuccess(told -> write(request, told));
    }

    /** The body of a completion or of a chat will do. */
    private static String text(ObjectNode body) {
        if (!RequestFields.isGiven(body.path("messages"))) {
            return RequestFields.text(body, "", "prompt");
        }
        return RequestFields.list(body, "messages").stream()
                .map(message -> message.path("content"))
                .flatMap(content ->
                        content.isArray() ? content.valueStream().map(part -> part.path("text")) : Stream.of(content))
                .filter(JsonNode::isString)
                .map(JsonNode::asString)
                .collect(Collectors.joining("\n"));
    }

    private Future<?> gatekeeper(RoutingContext request, ObjectNode body, ModelCard model) {
        if (isOfPerson(request)) {
            throw ApiException.of(
                    403,
                    "permission_error",
                    "the gatekeeper tells of others' prompts, so a person's key does not open it. Run shoal gatekeeper on the owner's machine");
        }
        Integer clusters = RequestFields.flag(body, "train")
                ? RequestFields.whole(body, "clusters", 0, 0, GatekeeperTraining.MOST_CLUSTERS)
                : null;
        if (clusters != null && CoordinatorProxyServer.asksOnly(request.request())) {
            throw ApiException.of(
                    403,
                    "permission_denied",
                    "only a machine that may coordinate trains the gatekeeper. Run this on the owner's machine");
        }
        return models.coordinator(request, model)
                .ask(BusAddresses.GATEKEEPER, new ExpertPredictorQuery.AskExpertPredictor(clusters))
                .onSuccess(told -> write(request, told));
    }

    private boolean isOfPerson(RoutingContext request) {
        return Users.isPerson(models.clusterView().user(request));
    }

    private static void write(RoutingContext request, ExpertPredictorQuery.ExpertPredictorReport told) {
        JsonResponses.write(request, 200, JsonMapper.shared().valueToTree(told.report()));
    }
}
