package shoal.verticles.api.ollama;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.list;
import static shoal.verticles.api.http.Fields.text;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.List;
import shoal.codec.residency.ModelCard;
import shoal.verticles.api.generation.GapFields;
import shoal.verticles.api.generation.Generator;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Keys;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.KeepAliveField;
import shoal.verticles.api.routing.ModelRouter;
import tools.jackson.databind.node.ObjectNode;

/** The routes and errors of Ollama's API. */
public record OllamaRoutes(ModelRouter models, Generator generator, JsonBodies bodies) {
    /** The version of Ollama whose API this is. Clients compare it with the oldest that they accept. */
    private static final String VERSION = "0.14.0";

    public void mount(Router router) {
        router.get("/api/version")
                .handler(request -> Replies.write(request, 200, Replies.object().put("version", VERSION)));
        router.get("/api/tags")
                .handler(request -> send(
                        request, models.pictures().current(request).map(new OllamaModels(models.pictures())::tags)));
        router.get("/api/ps")
                .handler(request -> send(
                        request,
                        models.pictures()
                                .current(request)
                                .compose(models.pictures()::withUses)
                                .map(new OllamaModels(models.pictures())::running)));
        router.post("/api/show")
                .handler(request -> send(
                        request,
                        bodies.read(request)
                                .compose(body -> models.pictures().describe(request, shownName(body)))
                                .map(new OllamaModels(models.pictures())::show)));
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
        return Replies.object().put("error", failure.getMessage());
    }

    /** A request without a prompt asks Ollama to load the model, or with a keep-alive of 0 to unload it. */
    private Handler<RoutingContext> orUnloading(ModelRouter.Route route, boolean chat) {
        return request -> bodies.read(request)
                .compose(body -> {
                    boolean isEmpty = chat
                            ? list(body, "messages").isEmpty()
                            : !GapFields.hasSuffix(body)
                                    && (!isGiven(body.path("prompt"))
                                            || text(body, "", "prompt").isEmpty());
                    boolean unloads = isEmpty && models.demand().isOn() && KeepAliveField.millis(body) == 0;
                    if (unloads) {
                        Keys.requireManaging(request);
                    }
                    return unloads
                            ? models.pictures()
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
        Replies.write(
                request,
                200,
                OllamaAnswer.line(model.name(), chat, "", "", List.of())
                        .put("done", true)
                        .put("done_reason", reason));
        return Future.succeededFuture(true);
    }

    private static String shownName(ObjectNode body) {
        String name = body.path("model").asString("");
        return name.isEmpty() ? body.path("name").asString("") : name;
    }

    private static void send(RoutingContext request, Future<ObjectNode> answer) {
        answer.onFailure(request::fail).onSuccess(json -> Replies.write(request, 200, json));
    }
}
