package shoal.verticles.api.generation;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.function.BiFunction;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.TraceContext;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.SharedWeights;
import shoal.core.serving.Users;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.api.routing.DetachedClient;
import shoal.verticles.api.routing.ModelJson;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.api.routing.WaitingClient;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Runs translated requests, and lets clients fetch the rest of a resumable one. One event loop. */
public final class GenerationService {
    private final GenerationExchange.Shared shared;

    private final JsonBodyParser bodies;
    private final ModelRouter models;
    private final AttachmentTextCache documents;

    /** The answers that are being taken out of the journal, by id and scope. */
    private final Map<List<String>, Future<Boolean>> adoptions = new HashMap<>();

    public GenerationService(
            Vertx vertx, JsonBodyParser bodies, ModelRouter models, ApiMetrics metrics, Duration keepAlive) {
        shared = new GenerationExchange.Shared(vertx, models, new ResumableStreams(vertx), metrics, keepAlive);

        this.bodies = bodies;
        this.models = models;
        documents = new AttachmentTextCache(vertx, bodies, models.clusterView(), models.queues());
    }

    public AttachmentTextCache documents() {
        return documents;
    }

    /** @param translator runs on a worker */
    public ModelRouter.Route route(BiFunction<ObjectNode, RequestWarnings, TranslatedRequest> translator) {
        return (request, body, model) -> {
            boolean receipt = RequestFields.flag(body, "receipt");
            if (receipt
                    && model.preset().changesAnswers()
                    && models.clusterView().withholdsTexts(request)) {
                throw ApiException.of(
                        403,
                        "permission_error",
                        "a receipt has the model's system prompt, which a private swarm keeps from its members. Ask without one, or on the owner's machine");
            }
            return generate(models.clusterView().requester(request), request, body, model, translator);
        };
    }

    /** Queues, routes and runs a request that no HTTP client waits for. @param body must ask for a stream */
    public Future<?> stream(
            DetachedClient requester,
            ObjectNode body,
            BiFunction<ObjectNode, RequestWarnings, TranslatedRequest> translator) {
        return models.answer(requester, body, model -> generate(requester, null, body, model, translator));
    }

    /** @param request null for an absent requester */
    private Future<Void> generate(
            WaitingClient requester,
            @Nullable RoutingContext request,
            ObjectNode body,
            ModelCard model,
            BiFunction<ObjectNode, RequestWarnings, TranslatedRequest> translator) {
        boolean receipt = RequestFields.flag(body, "receipt");
        boolean unstored = RequestFields.isUnstored(body);
        ModelPreset preset = models.clusterView().presetOf(model);
        RequestFootprint footprint = requester.footprint();
        return check(requester, body)
                .compose(warnings -> footprint
                        .holdDuring(bodies.onWorker(requester.user(), () -> {
                            TranslatedRequest wanted = translator.apply(ModelJson.withDefaults(preset, body), warnings);
                            footprint.add(
                                    wanted.request().repeatedBytes(footprint.textBytes()),
                                    "a prompt for each of its choices");
                            return wanted;
                        }))
                        .compose(wanted -> {
                            if (requester.isOver()) {
                                return Future.succeededFuture();
                            }
                            String id = wanted.form().idPrefix() + UUID.randomUUID();
                            long created = System.currentTimeMillis() / 1000;
                            return new GenerationExchange(
                                            shared, id, created, model, wanted, warnings, requester, request)
                                    .start(requester.user(), receipt, unstored, requester.trace());
                        }));
    }

    /** As {@link JsonBodyParser#checked}, and reads the files. */
    public Future<RequestWarnings> check(RoutingContext request, ObjectNode body) {
        return check(models.clusterView().requester(request), body);
    }

    private Future<RequestWarnings> check(WaitingClient requester, ObjectNode body) {
        return requester
                .footprint()
                .holdDuring(bodies.checked(requester.user(), requester.route(), body)
                        .compose(warnings ->
                                documents.readAll(requester, body, warnings).map(warnings)));
    }

    /** @param reader runs on a worker */
    public Future<JobMessage.Tokenized> tokenize(
            RoutingContext request, ModelCard model, Callable<JobMessage.Tokenize> reader) {
        return RequestFootprint.of(request)
                .holdDuring(bodies.onWorker(request, reader).compose(wish -> models.tokenize(request, model, wish)));
    }

    /**
     * Goes on with a stream: one of this machine, one that the leader's journal has, or one of another coordinator's machine. During a
     * failover the client is told to ask again.
     *
     * @param forms reads an {@link ResponseOptions#journal}
     */
    public void resume(RoutingContext request, Function<JsonNode, ResponseOptions> forms) {
        ResumableStreams streams = shared.streams();
        String id = request.pathParam("id");
        String user = models.clusterView().user(request);
        if (streams.has(id, user)) {
            streams.resume(request, user);
            return;
        }
        adoptOnce(id, user, forms)
                .compose(here ->
                        here ? Future.succeededFuture(false) : models.proxy().offerToAny(request))
                .compose(forwarded -> forwarded
                        ? Future.succeededFuture()
                        : models.clusterView()
                                .of(request, false)
                                .map(ClusterState::alone)
                                .map(swarm -> swarm.cards().isEmpty() ? swarm.health() : swarm.overview(""))
                                .compose(state -> {
                                    if (!state.ready() && !streams.has(id, user)) {
                                        throw ApiException.notReady(state.trouble());
                                    }
                                    // This machine may have taken over while the others were asked.
                                    return adoptOnce(id, user, forms).map(found -> {
                                        streams.resume(request, user);
                                        return found;
                                    });
                                }))
                .onFailure(request::fail);
    }

    private Future<Boolean> adoptOnce(String id, String user, Function<JsonNode, ResponseOptions> forms) {
        List<String> key = List.of(id, Users.scope(user));
        return shared.streams().has(id, user)
                ? Future.succeededFuture(true)
                : adoptions.computeIfAbsent(key, _ -> adopt(id, user, forms)).onComplete(_ -> adoptions.remove(key));
    }

    /** Makes this machine the owner of an answer that one of its coordinators has in the journal, and completes with whether one has. */
    private Future<Boolean> adopt(String id, String user, Function<JsonNode, ResponseOptions> forms) {
        return models.clusterView().whole(false).compose(swarm -> {
            Future<Boolean> adopted = Future.succeededFuture(false);
            for (CoordinatorStatus own : swarm.alone().cards()) {
                if (own.duty().takesRequests() && models.here().of(own.file()) instanceof CommandBus bus) {
                    adopted = adopted.compose(done -> done
                            ? Future.succeededFuture(true)
                            : bus.ask(BusAddresses.JOURNAL, new JobMessage.AskJournal(id, user))
                                    .compose(found -> found.begun() instanceof JournalFrame.JournalBegun begun
                                            ? goOn(swarm, own.file(), id, begun, forms)
                                                    .map(true)
                                            : Future.succeededFuture(false)));
                }
            }
            return adopted;
        });
    }

    private Future<?> goOn(
            ClusterState swarm,
            String served,
            String id,
            JournalFrame.JournalBegun begun,
            Function<JsonNode, ResponseOptions> forms) {
        JsonNode form = JsonMapper.shared().readTree(begun.form());
        String asked = form.path(GenerationExchange.MODEL_FILE).asString(served);
        ModelCard model =
                swarm.model(SharedWeights.hosts(swarm.inventory(), asked).contains(served) ? asked : served);
        var wanted = new TranslatedRequest(GenerationRequest.of(begun), forms.apply(form));
        return new GenerationExchange(
                        shared, id, form.path("created").asLong(0), model, wanted, new RequestWarnings(), null, null)
                .start(
                        begun.user(),
                        false,
                        RequestFields.isUnstored(form),
                        TraceContext.parse(form.path(TraceContext.HEADER).asString("")))
                .onSuccess(_ -> shared.streams().nobodyHears(id));
    }
}
