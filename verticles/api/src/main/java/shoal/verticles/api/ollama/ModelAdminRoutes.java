package shoal.verticles.api.ollama;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import io.vertx.ext.web.handler.BodyHandler;
import java.io.IOException;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.function.Consumer;
import shoal.codec.command.CommandException;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RoutePermissions;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.ModelChangeRequest;
import shoal.verticles.bus.ModelListRequest;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.progress.Progress;
import tools.jackson.databind.node.ObjectNode;

/**
 * The routes that change a swarm's models, and the list of what these take on its disks.
 *
 * @param hasRoster false in a role's process, which has no such list
 */
public record ModelAdminRoutes(
        LocalSecret localSecret, CommandBus bus, JsonBodyParser bodies, RoutePermissions rights, boolean hasRoster) {
    public void mount(Router router) {
        router.post("/api/pull").handler(changing(this::pull));
        router.post("/api/create").handler(changing(this::create));
        router.post("/api/copy")
                .handler(changing((request, body) -> order(new ModelChangeRequest.Copy(
                                name(body, "destination"),
                                name(body, "source"),
                                preset -> preset,
                                ModelChangeRequest.OverlayNames.NONE))
                        .compose(_ -> request.end())));
        router.delete("/api/delete")
                .handler(BodyHandler.create(false).setBodyLimit(JsonBodyParser.MAX_BYTES))
                .handler(changing((request, body) -> order(new ModelChangeRequest.Delete(
                                name(body, "model"), RequestFields.flag(body, "sources_only")))
                        .compose(_ -> request.end())));
        router.route("/api/blobs/*").handler(_ -> {
            throw ApiException.notFound(Modelfile.NO_FILES);
        });
        router.get("/v1/shoal/models")
                .handler(request -> ask(
                                BusAddresses.LIST_MODELS,
                                new ModelListRequest(
                                        rights.is(RoutePermissions.Caller.MANAGER, request), !isFromPage(request)))
                        .onFailure(request::fail)
                        .onSuccess(json -> request.response()
                                .putHeader("Content-Type", "application/json")
                                .end(json)));
    }

    /** A page asks every few seconds, so it shares a survey. A command or a program acts on the answer, and gets a new one. */
    private static boolean isFromPage(RoutingContext request) {
        return request.queryParam("recent").contains("true");
    }

    private Handler<RoutingContext> changing(BiFunction<RoutingContext, ObjectNode, Future<?>> change) {
        return request -> bodies.read(request)
                .compose(body -> bodies.checked(request, body).compose(_ -> change.apply(request, body)))
                .onFailure(request::fail);
    }

    private Future<?> pull(RoutingContext request, ObjectNode body) {
        var lines = new PullProgressWriter(request, body);
        return lines.endWith(bodies.onWorker(request, () -> {
                    boolean isLocal = isLocal(localSecret, request);
                    return new ModelChangeRequest.Pull(
                            name(body, "model"), isLocal, hubToken(request, isLocal), lines::tell);
                })
                .compose(this::order));
    }

    /** It blocks. */
    private static boolean isLocal(LocalSecret localSecret, RoutingContext request) throws IOException {
        String proof = request.request().getHeader(LocalProof.HEADER);
        return LocalProof.isValid(localSecret, proof)
                || ApiKeyAuthenticator.personOf(request) == null && LocalProof.isOfUserOrPage(localSecret, proof);
    }

    private static String hubToken(RoutingContext request, boolean isLocal) {
        return isLocal ? Objects.requireNonNullElse(request.request().getHeader(LocalProof.TOKEN_HEADER), "") : "";
    }

    /** It blocks. */
    private static ModelChangeRequest.OverlayNames overlays(
            LocalSecret localSecret, RoutingContext request, ObjectNode body, Consumer<String> notes)
            throws IOException {
        boolean isLocal = isLocal(localSecret, request);
        return new ModelChangeRequest.OverlayNames(
                Modelfile.optional(body, "adapter").strip(),
                Modelfile.optional(body, "draft").strip(),
                isLocal,
                hubToken(request, isLocal),
                notes);
    }

    /** As in Ollama, a model that the swarm lacks is pulled first. */
    private Future<?> create(RoutingContext request, ObjectNode body) {
        var lines = new PullProgressWriter(request, body);
        return lines.endWith(bodies.onWorker(
                        request,
                        () -> new ModelChangeRequest.Copy(
                                name(body, "model"),
                                name(body, "from"),
                                Modelfile.read(body, note -> lines.tell(Progress.step(note))),
                                overlays(localSecret, request, body, note -> lines.tell(Progress.step(note)))))
                .compose(copy -> order(copy)
                        .recover(failure -> failure instanceof ApiException refusal && refusal.status() == 404
                                ? order(new ModelChangeRequest.Pull(copy.original(), false, "", lines::tell))
                                        .compose(_ -> order(copy))
                                : Future.failedFuture(failure))));
    }

    private static String name(ObjectNode body, String field) {
        // Ollama's command sends an empty "model" beside the older "name".
        String given =
                field.equals("model") && body.path(field).asString("").isEmpty() && body.has("name") ? "name" : field;
        String name = RequestFields.text(body, "", given).strip();
        if (name.isEmpty()) {
            throw ApiException.wrong(field, field + " is empty; give a model's name");
        }
        return name;
    }

    private Future<Boolean> order(ModelChangeRequest order) {
        return ask(BusAddresses.CHANGE_MODELS, order);
    }

    private <Q, A> Future<A> ask(BusAddresses.Ask<Q, A> address, Q question) {
        return hasRoster
                ? bus.ask(address, question).recover(failure -> Future.failedFuture(refusal(failure)))
                : Future.failedFuture(
                        ApiException.notFound(
                                "this coordinator serves the model of its profile. Models come and go only in a swarm of shoal up"));
    }

    private static ApiException refusal(Throwable failure) {
        if (!(failure instanceof CommandException coded)) {
            return ApiException.notReady("this machine is starting or stopping; ask again");
        }
        String message = String.valueOf(failure.getMessage());
        return switch (coded.code()) {
            case NOT_FOUND -> ApiException.notFound(message);
            case NOT_ALLOWED -> ApiException.of(403, "not_allowed", message);
            case NOT_READY -> ApiException.notReady(message);
            case MALFORMED -> ApiException.refused(message);
            default -> ApiException.of(500, "server_error", message);
        };
    }
}
