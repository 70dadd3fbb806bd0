package shoal.verticles.api.ollama;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.List;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.generation.GenerationService;
import shoal.verticles.api.generation.InfillParamsParser;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.routing.KeepAliveParser;
import shoal.verticles.api.routing.ModelRouter;
import tools.jackson.databind.node.ObjectNode;

/** The routes and errors of Ollama's API. */
public record OllamaRoutes(ModelRouter models, GenerationService generator, JsonBodyParser bodies) {
    /** The version of Ollama whose API this is. Clients compare it with the oldest that they accept. */
    private static final String VERSION = "0.14.0";

    public void mount(Router router) {
        router.get("/api/version")
                .handler(request ->
                        JsonResponses.write(request, 200, JsonResponses.object().put("version", VERSION)));
        router.get("/api/tags")
                .handler(request -> send(
                        request,
                        models.clusterView().current(request).map(new OllamaModels(models.clusterView())::tags)));
        router.get("/api/ps")
                .handler(request -> send(
                        request,
                        models.clusterView()
                                .current(request)
                                .compose(models.clusterView()::withUses)
                                .map(new OllamaModels(models.clusterView())::running)));
        router.post("/api/show")
                .handler(request -> send(
                        request,
                        bodies.read(request)
                                .compose(body -> models.clusterView().describe(request, shownName(body)))
                                .map(new OllamaModels(models.clusterView())::show)));
        router.post("/api/chat").handler(orUnloading(this::chat, true));
        router.post("/api/generate").handler(orUnloading(this::generate, false));
    }

    /** Ollama's users send bodies by {@code curl -d}, without a content type. A web page cannot leave out its Origin. */
    public static void assumeJson(RoutingContext request) {
        if (request.request().getHeader("Origin") == null) {
            request.request().headers().set("Content-Type", "application/json");
        }
        request.next();
    }

    public static ObjectNode error(ApiException failure) {
        return JsonResponses.object().put("error", failure.getMessage());
    }

    /** A request without a prompt asks Ollama to load the model, or with a keep-alive of 0 to unload it. */
    private Handler<RoutingContext> orUnloading(ModelRouter.Route route, boolean chat) {
        return request -> bodies.read(request)
                .compose(body -> {
                    boolean isEmpty = chat
                            ? list(body, "messages").isEmpty()
                            : !InfillParamsParser.hasSuffix(body)
                                    && (!isGiven(body.path("prompt"))
                                            || text(body, "", "prompt").isEmpty());
                    boolean unloads = isEmpty && models.demand().isOn() && KeepAliveParser.millis(body) == 0;
                    if (unloads) {
                        ApiKeyAuthenticator.requireManaging(request);
                    }
                    return unloads
                            ? models.clusterView()
                                    .find(request, body.path("model").asString(""), _ -> false)
                                    .compose(model -> models.demand()
                                            .unload(model)
                                            .compose(_ -> done(request, model, chat, "unload")))
                            : models.answer(
                                    request,
                                    body,
                                    isEmpty ? (_, _, model) -> done(request, model, chat, "load") : route);
                })
                .onFailure(request::fail);
    }

    private Future<?> chat(RoutingContext request, ObjectNode body, ModelCard model) {
        return generator
                .route((given, warnings) -> OllamaRequest.chat(ContextWindow.apply(given, model, warnings), warnings))
                .answer(request, body, model);
    }

    private Future<?> generate(RoutingContext request, ObjectNode body, ModelCard model) {
        boolean raw = flag(body, "raw") || !model.chats();
        return generator
                .route((given, warnings) ->
                        OllamaRequest.generate(ContextWindow.apply(given, model, warnings), raw, warnings))
                .answer(request, body, model);
    }

    private static Future<Boolean> done(RoutingContext request, ModelCard model, boolean chat, String reason) {
        JsonResponses.write(
                request,
                200,
                OllamaResponseWriter.line(model.name(), chat, "", "", List.of())
                        .put("done", true)
                        .put("done_reason", reason));
        return Future.succeededFuture(true);
    }

    private static String shownName(ObjectNode body) {
        String name = body.path("model").asString("");
        return name.isEmpty() ? body.path("name").asString("") : name;
    }

    private static void send(RoutingContext request, Future<ObjectNode> answer) {
        answer.onFailure(request::fail).onSuccess(json -> JsonResponses.write(request, 200, json));
    }
}
