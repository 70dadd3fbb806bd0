package shoal.verticles.coordinator;

import io.vertx.core.Future;
import io.vertx.core.Promise;
import io.vertx.core.Vertx;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.Consumer;
import shoal.codec.pipeline.EmbeddingQueue;
import shoal.codec.pipeline.EmbeddingQueue.Effect;
import shoal.codec.pipeline.EmbeddingQueue.Input;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.TextBatchHead;
import shoal.verticles.bus.Local;
import shoal.verticles.driver.MachineDriver;

/** Drives the {@link EmbeddingQueue} of a served model, and answers the requests that wait for it. One event loop. */
final class Embeddings {
    private final MachineDriver<Input, Effect> driver;
    private final Consumer<Frame> firstStage;
    private final Map<Long, Waiting> waiting = new HashMap<>();
    private long nextRequest;

    private record Waiting(Promise<Local.EmbedOutcome> answer, int tokens) {}

    Embeddings(Vertx vertx, EmbeddingQueue queue, Consumer<Frame> firstStage) {
        this.firstStage = firstStage;
        driver = new MachineDriver<>(vertx, queue, new Input.Tick(), this::carryOut, this::failed);
    }

    /** Completes with {@link Local.Embedded} or {@link Local.GenerationNews.Broken}. */
    Future<Local.EmbedOutcome> submit(List<int[]> texts, Future<?> cancelled) {
        long request = nextRequest++;
        Promise<Local.EmbedOutcome> answer = Promise.promise();
        waiting.put(
                request,
                new Waiting(answer, texts.stream().mapToInt(text -> text.length).sum()));
        driver.feed(new Input.Submit(request, texts));
        cancelled.onSuccess(_ -> driver.feed(new Input.Cancel(request)));
        return answer.future();
    }

    void feed(Input input) {
        driver.feed(input);
    }

    int running() {
        return waiting.size();
    }

    void failAll(ErrorCode code, String message) {
        for (long request : List.copyOf(waiting.keySet())) {
            carryOut(new Effect.Fail(request, code, message));
            driver.feed(new Input.Cancel(request));
        }
    }

    void close(ErrorCode code, String message) {
        driver.stop();
        List.copyOf(waiting.keySet()).forEach(request -> carryOut(new Effect.Fail(request, code, message)));
    }

    /** A batch that was not sent would hold its place in the queue for minutes. */
    private void failed(Effect effect, Throwable fault) {
        if (effect instanceof Effect.Send(Frame.Embed batch)) {
            TextBatchHead head = batch.head();
            driver.feed(new Input.Failed(new Frame.EmbedFailed(
                    head.pipeline(), head.epoch(), head.number(), ErrorCode.INTERNAL, OwnFaults.message(fault))));
        }
    }

    private void carryOut(Effect effect) {
        switch (effect) {
            case Effect.Send(Frame.Embed batch) -> firstStage.accept(batch);
            case Effect.Finish(long request, List<float[]> vectors) -> {
                Waiting done = Objects.requireNonNull(waiting.remove(request));
                done.answer().complete(new Local.Embedded(vectors, done.tokens()));
            }
            case Effect.Fail(long request, ErrorCode code, String message) ->
                Objects.requireNonNull(waiting.remove(request))
                        .answer()
                        .complete(new Local.GenerationNews.Broken(code, message));
        }
    }
}
