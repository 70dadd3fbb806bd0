package shoal.verticles.api.openai;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.function.Function;
import shoal.verticles.api.generation.GenerationService;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.routing.DetachedClient;
import shoal.verticles.api.routing.ModelJson;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.driver.FairWorkerQueue;
import tools.jackson.databind.node.ObjectNode;

/** The routes of OpenAI's API. */
public record OpenAiRoutes(ModelRouter models, GenerationService generator) {
    public void mount(Router router) {
        var store = new ResponseStore(ResponseStore.CAPACITY);
        var fetches = new FairWorkerQueue(1);
        router.post("/v1/chat/completions").handler(models.owning(generator.route(CompletionRequest::chat)));
        router.post("/v1/completions").handler(models.owning(generator.route(CompletionRequest::completion)));
        Function<RoutingContext, ResponseStoreSharing> sharing = request ->
                new ResponseStoreSharing(store.of(models.clusterView().user(request)), models, fetches);
        router.post("/v1/responses").handler(models.owning((request, body, model) -> {
            ResponseStoreSharing own = sharing.apply(request);
            RequestFootprint footprint = RequestFootprint.of(request);
            ModelRouter.Route respond = generator.route(
                    (read, warnings) -> new ResponsesApiRequest(read, own.store(), footprint, warnings).translate());
            return own.fetch(body).compose(_ -> respond.answer(request, body, model));
        }));
        router.get(ResponseStoreSharing.PATH + ":id")
                .handler(request -> sharing.apply(request).tell(request));
        router.get("/v1/models").handler(this::listModels);
        router.get("/v1/models/:id").handler(this::showModel);
        router.getWithRegex("/v1/models/(?<id>.+)")
                .handler(this::showModel); // Not every client encodes the slashes of a name.
        router.get("/v1/shoal/streams/:id").handler(request -> generator.resume(request, CompletionRequest::inherited));
    }

    /** Streams a chat's or a text's completion to this machine itself. */
    public Future<?> complete(DetachedClient requester, ObjectNode body) {
        return generator.stream(
                requester, body, body.has("messages") ? CompletionRequest::chat : CompletionRequest::completion);
    }

    private void showModel(RoutingContext request) {
        models.clusterView()
                .describe(request, request.pathParam("id"))
                .onFailure(request::fail)
                .onSuccess(model -> JsonResponses.write(request, 200, ModelJson.entry(model)));
    }

    private void listModels(RoutingContext request) {
        models.clusterView()
                .current(request)
                .compose(swarm -> models.clusterView().isForwarded(request)
                        ? Future.succeededFuture(ModelJson.listForPoll(swarm))
                        : models.clusterView().listed(swarm).map(ModelJson::list))
                .onFailure(request::fail)
                .onSuccess(list -> JsonResponses.write(request, 200, list));
    }
}
