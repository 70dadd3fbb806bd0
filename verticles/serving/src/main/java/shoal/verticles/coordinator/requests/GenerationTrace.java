package shoal.verticles.coordinator.requests;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Hash256;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.TraceContext;
import shoal.core.serving.Engine;
import shoal.core.serving.Pipeline;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.verticles.coordinator.nodes.CoordinatorStageStreams;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.trace.Span;
import shoal.verticles.trace.Tracer;

/**
 * The spans of one generation on its coordinator, named by OpenTelemetry's conventions for generative AI: the whole, and below it queue,
 * prefill, decode and each failover. It runs on one event loop.
 */
final class GenerationTrace {
    private final Span whole;
    private final CoordinatorDriver driver;
    private final CoordinatorStageStreams stages;
    private Span phase;
    private @Nullable Span failover;
    private long session;
    private long pipeline;
    private long tokens;
    private boolean computes;

    /**
     * Where a client's generation comes from.
     *
     * @param parent null for a request that began no trace
     * @param responseId as the client sees it; null if it sees none
     */
    record Origin(
            @Nullable TraceContext parent,
            boolean isChat,
            @Nullable String responseId) {
        /** A request by QUIC or by the event bus. */
        static final Origin PLAIN = new Origin(null, false, null);
    }

    private GenerationTrace(Span whole, CoordinatorDriver driver, CoordinatorStageStreams stages) {
        this.whole = whole;
        this.driver = driver;
        this.stages = stages;
        phase = whole.child("queue");
    }

    /** Returns null unless the generation is sampled. */
    static @Nullable GenerationTrace begin(
            Tracer tracer, Origin origin, CoordinatorDriver driver, Request request, CoordinatorStageStreams stages) {
        String model = driver.knownModel().name();
        String operation = origin.isChat() ? "chat" : "text_completion";
        Span whole = tracer.begin(
                operation + " " + model,
                origin.parent() == null ? Tracer.Kind.SERVER : Tracer.Kind.INTERNAL,
                origin.parent(),
                System.nanoTime());
        if (!whole.isRecording()) {
            return null;
        }
        whole.set("gen_ai.operation.name", operation)
                .set("gen_ai.provider.name", "shoal")
                .set("gen_ai.request.model", model)
                .set("gen_ai.request.max_tokens", request.maxTokens())
                .set("gen_ai.request.temperature", decimal(request.sampling().temperature()))
                .set("gen_ai.request.top_p", decimal(request.sampling().topP()))
                .set("gen_ai.response.model", model)
                .set("gen_ai.usage.input_tokens", request.prompt().size());
        if (origin.responseId() != null) {
            // To know the id itself is the right to read the stored conversation, and to resume its stream.
            whole.set(
                    "gen_ai.response.id",
                    Hash256.sha256(origin.responseId().getBytes(StandardCharsets.UTF_8))
                            .toHex());
        }
        return new GenerationTrace(whole, driver, stages);
    }

    /** A plain cast would turn 0.7 into 0.699999988. */
    private static double decimal(float value) {
        return Double.parseDouble(Float.toString(value));
    }

    void hear(RequestEvent event) {
        switch (event) {
            case RequestEvent.Queued(long next) -> queued(next);
            case RequestEvent.Started() -> {
                computes = true;
                next("prefill");
            }
            case RequestEvent.PromptPrefilled prefilled ->
                whole.set("gen_ai.usage.cache_read.input_tokens", prefilled.cached());
            case RequestEvent.Token _ -> {
                if (tokens++ == 0) {
                    exportStages(false);
                    next("decode");
                }
            }
            case RequestEvent.Interrupted(String why) -> interrupted(why);
            case RequestEvent.Resumed(Pipeline through, Provenance provenance) ->
                resumed(through, provenance.isOfOneProcess());
            case RequestEvent.Finished end -> end(end.reason() == StopReason.LENGTH ? "length" : "stop");
            case RequestEvent.Failed(ErrorCode code, String _) -> failed(code);
            case RequestEvent.Accepted _, RequestEvent.Embedded _ -> {}
        }
    }

    private void queued(long next) {
        session = next;
        if (driver.engine() instanceof Engine engine) {
            engine.schedulers()
                    .forEach((number, scheduler) ->
                            pipeline = scheduler.workload().job(next) == null ? pipeline : number);
        }
    }

    /** The pipeline has stopped. Its nodes export now, because one that hands its work over ends before the generation does. */
    private void interrupted(String reason) {
        if (failover == null) {
            exportStages(true);
            failover = whole.child("failover").set("shoal.failover.reason", reason);
        }
    }

    /** @param exact whether the new stages compute the same bits as those before */
    private void resumed(Pipeline through, boolean exact) {
        if (failover != null) {
            failover.set("shoal.pipeline.epoch", through.epoch().number())
                    .set("shoal.failover.exact", exact)
                    .end();
            failover = null;
        }
    }

    private void failed(ErrorCode code) {
        if (code == ErrorCode.CANCELLED) {
            end("cancelled");
        } else {
            whole.fail(code.name().toLowerCase(Locale.ROOT));
            end("error");
        }
    }

    private void end(String finishReason) {
        exportStages(true);
        if (failover != null) {
            failover.end();
        }
        phase.end();
        whole.set("gen_ai.usage.output_tokens", tokens)
                .set("gen_ai.response.finish_reasons", List.of(finishReason))
                .end();
    }

    private void next(String name) {
        phase.end();
        phase = whole.child(name);
    }

    private void exportStages(boolean withDecode) {
        TraceContext parent = phase.context();
        if (computes && parent != null && driver.engine() != null) {
            stages.offerToAll(new BatchFrame.ExportSpans(pipeline, session, parent, withDecode));
        }
    }
}
