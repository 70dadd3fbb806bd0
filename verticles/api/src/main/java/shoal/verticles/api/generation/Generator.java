package shoal.verticles.api.generation;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.ext.web.RoutingContext;
import java.time.Duration;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.function.BiFunction;
import java.util.function.Function;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Warnings;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Runs translated requests on this process's coordinator. One event loop. */
public final class Generator {
    private final Run.Shared shared;
    private final JsonBodies bodies;
    private final ModelRouter models;
    private String waitingReason = "";

    public Generator(
            Vertx vertx,
            CommandBus bus,
            JsonBodies bodies,
            ModelRouter models,
            ApiMetrics metrics,
            Duration keepAlive) {
        shared = new Run.Shared(vertx, bus, new KeptStreams(vertx), metrics, keepAlive);
        this.bodies = bodies;
        this.models = models;
        bus.listen(Addresses.WAITING, news -> waitingReason = news.reason());
    }

    /** @param translator runs on a worker */
    public ModelRouter.Route route(BiFunction<ObjectNode, Warnings, Translation> translator) {
        return (request, body, model) -> {
            boolean receipt = Fields.flag(body, "receipt");
            return bodies.checked(request, body)
                    .compose(warnings -> bodies.onWorker(() -> translator.apply(model.withDefaults(body), warnings))
                            .compose(wanted -> generate(request, wanted, warnings, receipt)));
        };
    }

    private Future<Void> generate(RoutingContext request, Translation wanted, Warnings warnings, boolean receipt) {
        if (request.response().closed()) {
            return Future.succeededFuture(); // The client left before its request was read.
        }
        boolean streamed = wanted.request().stream();
        if (!waitingReason.isEmpty() && !(streamed && wanted.form().framing() != Framing.JSON_LINES)) {
            throw ApiException.notReady(waitingReason); // Only a comment can say why an answer waits.
        }
        var run = new Run(
                shared,
                wanted.form().idPrefix() + UUID.randomUUID(),
                System.currentTimeMillis() / 1000,
                wanted.form(),
                streamed,
                warnings,
                request);
        request.response().closeHandler(_ -> run.leave());
        return run.start(wanted.request(), models.user(request), receipt).onSuccess(_ -> run.waits(waitingReason));
    }

    /** As {@link JsonBodies#checked}. */
    public Future<Warnings> check(RoutingContext request, ObjectNode body) {
        return bodies.checked(request, body);
    }

    /** @param reader runs on a worker */
    public Future<Local.Tokenized> tokenize(Callable<Local.Tokenize> reader) {
        return bodies.onWorker(reader).compose(wish -> shared.bus().ask(Addresses.TOKENIZE, wish));
    }

    /** Takes over the streams of a lost coordinator. @param forms reads an {@link AnswerForm#journal} */
    public void inheritStreams(Function<JsonNode, AnswerForm> forms) {
        shared.bus().answerLocally(Addresses.GENERATION_INHERITED, taken -> {
            JsonNode journal = JsonMapper.shared().readTree(taken.form());
            new Run(
                            shared,
                            taken.id(),
                            journal.path("created").asLong(0),
                            forms.apply(journal),
                            true,
                            new Warnings(),
                            null)
                    .inherit(taken.accepted());
            shared.streams().nobodyHears(taken.id());
            return Future.succeededFuture(true);
        });
    }

    /** Goes on with a stream, whichever coordinator has it. During a failover the client is told to ask again. */
    public void resume(RoutingContext request) {
        KeptStreams streams = shared.streams();
        String id = request.pathParam("id");
        if (streams.has(id)) {
            streams.resume(request);
            return;
        }
        models.forwardToAny(request)
                .compose(found -> found
                        ? Future.succeededFuture()
                        : models.swarm().map(state -> {
                            if (!state.ready() && !streams.has(id)) {
                                throw ApiException.notReady(state.trouble());
                            }
                            streams.resume(request);
                            return state;
                        }))
                .onFailure(request::fail);
    }
}
