package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Supplier;
import shoal.codec.command.CommandException;
import shoal.codec.wire.ErrorCode;
import shoal.verticles.bus.Addresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.Local;

/** Answers {@link Addresses#EMBED}. One event loop. */
final class EmbeddingRequests {
    private final Vertx vertx;
    private final Generations generations;
    private final Supplier<Requests.Serving> serving;
    private final Map<String, Promise<Void>> cancellations = new HashMap<>();
    private String waitingReason = "";

    /** @param serving throws {@link CommandException} while the swarm is not ready */
    EmbeddingRequests(Vertx vertx, Generations generations, Supplier<Requests.Serving> serving) {
        this.vertx = vertx;
        this.generations = generations;
        this.serving = serving;
    }

    void start(CommandBus bus) {
        bus.answerLocally(Addresses.EMBED, this::embed);
        bus.listen(Addresses.WAITING, news -> waitingReason = news.reason());
        bus.listen(Addresses.CANCEL_GENERATION, cancelled -> {
            Promise<Void> cancellation = cancellations.get(cancelled.id());
            if (cancellation != null) {
                cancellation.tryComplete();
            }
        });
    }

    private Future<Local.EmbedOutcome> embed(Local.Embed request) {
        if (!waitingReason.isEmpty()) {
            return notReady(waitingReason);
        }
        Model model;
        try {
            model = serving.get().model();
        } catch (CommandException refusal) {
            return notReady(String.valueOf(refusal.getMessage()));
        }
        Embedder embedder = Objects.requireNonNull(model.embedder(), "the model does not embed");
        int width = embedder.pooling().width();
        if (request.dimensions() > width) {
            throw new CommandException(
                    "dimensions is " + request.dimensions() + ", allowed are 1.." + width + " with " + model.name());
        }
        int limit = generations.contextLength(model);
        Promise<Void> cancellation = Promise.promise();
        cancellations.put(request.id(), cancellation);
        return vertx.executeBlocking(() -> embedder.tokens(request, model, limit))
                .compose(texts -> submit(model, texts, limit, cancellation.future()))
                .andThen(_ -> cancellations.remove(request.id()));
    }

    private Future<Local.EmbedOutcome> submit(Model model, List<int[]> texts, int limit, Future<Void> cancelled) {
        if (texts.getLast().length > limit) {
            return Future.succeededFuture(new Local.PromptTooLong(texts.getLast().length, limit));
        }
        Embeddings embeddings = generations.embeddings(model);
        return embeddings == null
                ? notReady("another coordinator has taken over; ask again")
                : embeddings.submit(texts, cancelled);
    }

    private static Future<Local.EmbedOutcome> notReady(String reason) {
        return Future.succeededFuture(new Local.GenerationNews.Broken(ErrorCode.NOT_READY, reason));
    }
}
