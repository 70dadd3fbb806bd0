package shoal.verticles.api.kept;

import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.core.kept.AnswerCopy;
import shoal.core.kept.AnswerCopyInput;
import shoal.core.kept.AnswerRequestContext;
import shoal.core.kept.AnswerTranscript;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.identity.Identity;
import shoal.verticles.trace.Tracer;

@Timeout(60)
final class BackgroundGenerationTest {
    private final Vertx vertx = Vertx.vertx();

    @AfterEach
    void close() {
        vertx.close().await();
    }

    /** The question is a list, so an attempt that finds room for it ends with that fault. */
    @ParameterizedTest
    @CsvSource({"true, the body is no JSON object", "false, the queue is full"})
    @SuppressWarnings("NullAway") // no attempt gets as far as the routes
    void onlyATakeoverWaitsForRoom(boolean isTakeover, String end) {
        var budget = new HttpResourceBudget(100_000, _ -> true);
        RequestFootprint other = budget.open("ann");
        other.add(70_000, "its body");
        var shared = new BackgroundGeneration.Shared(
                vertx,
                new JsonBodyParser(vertx, _ -> "ann", budget),
                budget,
                null,
                new ApiMetrics(),
                Tracer.OFF,
                _ -> Optional.empty());
        var question = new AnswerTranscript.Question(
                AnswerTranscript.COMPLETION,
                ByteBuffer.wrap(("[\"" + "a".repeat(20_000) + "\"]").getBytes(StandardCharsets.UTF_8)));
        var answer = new KeptAnswer(
                "kept", "ann", new AnswerCopy(Identity.create().nodeId(), question, AnswerRequestContext.ANY));
        var ended = new CompletableFuture<AnswerCopyInput>();
        vertx.runOnContext(_ -> {
            new BackgroundGeneration(shared, answer, isTakeover, Future.succeededFuture(), ended::complete).start();
            other.close();
        });
        String event = ((AnswerCopyInput.Ended) ended.join()).end().event();
        assertTrue(event.contains(end), event);
    }
}
