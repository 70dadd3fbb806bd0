package shoal.verticles.api.embeddings;

import io.vertx.core.Future;
import io.vertx.core.Handler;
import io.vertx.core.Promise;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.util.List;
import java.util.function.BiFunction;
import shoal.core.lifecycle.ModelCard;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestSpans;
import shoal.verticles.api.routing.JobFailoverDriver;
import shoal.verticles.api.routing.ModelRouter;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.trace.Span;
import tools.jackson.databind.node.ObjectNode;

/** Gives requests for vectors and scores to their model's coordinator. */
public record EmbeddingRoutes(ModelRouter models, JsonBodyParser bodies, ApiMetrics metrics) {
    /** What a route needs of a model. */
    private enum Need {
        EMBEDDING("embedding", "embedding model", "hf.co/sentence-transformers/all-MiniLM-L6-v2"),
        RERANK("rerank", "reranker", "hf.co/cross-encoder/ms-marco-MiniLM-L6-v2");

        private final String capability;
        private final String title;
        private final String example;

        Need(String capability, String title, String example) {
            this.capability = capability;
            this.title = title;
            this.example = example;
        }

        boolean isMetBy(ModelCard model) {
            return model.facts().capabilities().contains(capability);
        }
    }

    public void mount(Router router) {
        router.post("/v1/embeddings").handler(route(Need.EMBEDDING, OpenAiEmbeddings::read));
        router.post("/api/embed").handler(route(Need.EMBEDDING, OllamaEmbeddings::read));
        router.post("/api/embeddings").handler(route(Need.EMBEDDING, (body, _) -> OllamaEmbeddings.readSingle(body)));
        router.post("/v1/rerank").handler(route(Need.RERANK, Reranking::read));
    }

    private Handler<RoutingContext> route(Need need, BiFunction<ObjectNode, String, EmbeddingCall> reader) {
        return models.owning(new ModelRouter.Route() {
            @Override
            public void reserve(RequestFootprint footprint, ObjectNode body, ModelCard model) {
                if (need.isMetBy(model)) {
                    EmbeddingCall.reserveIn(footprint, body, need == Need.RERANK, model.facts());
                }
            }

            @Override
            public Future<?> answer(RoutingContext request, ObjectNode body, ModelCard model) {
                if (!need.isMetBy(model)) {
                    return models.clusterView()
                            .whole(!models.demand().isOn())
                            .compose(swarm -> Future.failedFuture(unfit(model, need, swarm.models())));
                }
                Future<ObjectNode> answer = bodies.checked(request, body)
                        .compose(warnings -> bodies.onWorker(request, () -> {
                                    EmbeddingCall call = reader.apply(body, model.name());
                                    call.countIn(RequestFootprint.of(request), model.facts());
                                    return call;
                                })
                                .compose(call -> traced(request, need, model, call)
                                        .andThen((result, _) -> {
                                            if (result != null) {
                                                result.warnings().forEach(warnings::add);
                                            }
                                        })
                                        .compose(result -> bodies.onWorker(
                                                request, () -> call.answer().apply(result))))
                                .map(warnings::addTo));
                return JsonResponses.writeLater(request, answer).onSuccess(_ -> metrics.answered(200));
            }
        });
    }

    private static ApiException unfit(ModelCard model, Need need, List<ModelCard> served) {
        String remedy = served.stream()
                .filter(need::isMetBy)
                .findFirst()
                .map(other -> "ask for the model '" + other.name() + "'")
                .orElse("serve one, such as " + need.example);
        return ApiException.wrong("model", "the model '" + model.name() + "' is no " + need.title + "; " + remedy);
    }

    private Future<JobMessage.Embedded> traced(RoutingContext request, Need need, ModelCard model, EmbeddingCall call) {
        String operation = need == Need.EMBEDDING ? "embeddings" : "rerank";
        Span span = RequestSpans.of(request)
                .child(operation + " " + model.name())
                .set("gen_ai.operation.name", operation)
                .set("gen_ai.provider.name", "shoal")
                .set("gen_ai.request.model", model.name());
        return compute(request, model, call)
                .onSuccess(result ->
                        span.set("gen_ai.usage.input_tokens", result.tokens()).end())
                .onFailure(failure -> span.fail(
                                failure instanceof ApiException known ? String.valueOf(known.status()) : "_OTHER")
                        .end());
    }

    private Future<JobMessage.Embedded> compute(RoutingContext request, ModelCard model, EmbeddingCall call) {
        if (call.request().inputs().isEmpty()) {
            return Future.succeededFuture(new JobMessage.Embedded(List.of(), 0, List.of()));
        }
        if (request.response().closed() || request.response().ended()) {
            throw ApiException.refused("the client has left");
        }
        Promise<JobMessage.Embedded> result = Promise.promise();
        JobFailoverDriver answer = models.own(
                models.clusterView().requester(request),
                model,
                call.request().by(models.clusterView().user(request)),
                news -> {
                    switch (news) {
                        case JobMessage.Embedded vectors -> result.tryComplete(vectors);
                        case JobMessage.PromptTooLong overflow ->
                            result.tryFail(ApiException.tooLongToEmbed(call.field(), overflow));
                        case JobMessage.OverQuota(String why) -> result.tryFail(ApiException.overQuota(why));
                        case JobMessage.BadRequest(String why) -> result.tryFail(ApiException.refused(why));
                        case JobMessage.GenerationEvent.Failed broken -> result.tryFail(explain(broken));
                        default -> {}
                    }
                },
                _ -> {});
        request.response().closeHandler(_ -> {
            answer.cancel();
            result.tryFail(ApiException.refused("the client has left"));
        });
        return result.future();
    }

    private static ApiException explain(JobMessage.GenerationEvent.Failed broken) {
        return switch (broken.code()) {
            case BUSY -> ApiException.busy(broken.message());
            case LOST, NOT_READY -> ApiException.notReady(broken.message());
            case CANCELLED -> ApiException.cancelled(broken.message());
            case CONTEXT -> ApiException.refused(broken.message());
            default -> ApiException.of(500, "server_error", broken.message());
        };
    }
}
