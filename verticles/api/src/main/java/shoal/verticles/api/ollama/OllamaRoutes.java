package shoal.verticles.api.ollama;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.list;
import static shoal.verticles.api.http.Fields.text;

import io.vertx.core.Future;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.List;
import shoal.verticles.api.generation.GapFields;
import shoal.verticles.api.generation.Generator;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.routing.ModelCard;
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
                .handler(request -> send(request, models.all(request).map(OllamaModels::tags)));
        router.get("/api/ps")
                .handler(request -> send(request, models.all(request).map(OllamaModels::running)));
        router.post("/api/show")
                .handler(request -> send(
                        request,
                        bodies.read(request)
                                .compose(body -> models.find(request, shownName(body)))
                                .map(OllamaModels::show)));
        router.post("/api/chat").handler(models.owning(this::chat));
        router.post("/api/generate").handler(models.owning(this::generate));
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

    private Future<?> chat(RoutingContext request, ObjectNode body, ModelCard model) {
        return list(body, "messages").isEmpty()
                ? loaded(request, model, true)
                : generator.route(OllamaRequest::chat).answer(request, body, model);
    }

    private Future<?> generate(RoutingContext request, ObjectNode body, ModelCard model) {
        boolean hasPrompt =
                isGiven(body.path("prompt")) && !text(body, "", "prompt").isEmpty();
        if (!hasPrompt && !GapFields.hasSuffix(body)) {
            return loaded(request, model, false);
        }
        boolean raw = flag(body, "raw") || !model.chats();
        return generator
                .route((given, warnings) -> OllamaRequest.generate(given, raw, warnings))
                .answer(request, body, model);
    }

    /** A request without a prompt asks Ollama to load the model. */
    private static Future<?> loaded(RoutingContext request, ModelCard model, boolean chat) {
        Replies.write(
                request,
                200,
                OllamaAnswer.line(model.name(), chat, "", "", List.of())
                        .put("done", true)
                        .put("done_reason", "load"));
        return Future.succeededFuture();
    }

    private static String shownName(ObjectNode body) {
        String name = body.path("model").asString("");
        return name.isEmpty() ? body.path("name").asString("") : name;
    }

    private static void send(RoutingContext request, Future<ObjectNode> answer) {
        answer.onFailure(request::fail).onSuccess(json -> Replies.write(request, 200, json));
    }
}
