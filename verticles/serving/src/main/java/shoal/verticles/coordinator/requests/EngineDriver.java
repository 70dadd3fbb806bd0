package shoal.verticles.coordinator.requests;

import io.vertx.core.Future;
import java.security.SecureRandom;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ExpertFrame;
import shoal.core.draft.Proposal;
import shoal.core.scheduling.SchedulerInput;
import shoal.core.serving.CheckOutcome;
import shoal.core.serving.Engine;
import shoal.core.serving.EngineEffect;
import shoal.core.serving.EngineInput;
import shoal.core.serving.Request;
import shoal.core.serving.RequestEvent;
import shoal.verticles.coordinator.audits.Audits;
import shoal.verticles.coordinator.experts.ExpertPrediction;
import shoal.verticles.coordinator.model.DraftThread;
import shoal.verticles.coordinator.nodes.CoordinatorStageStreams;
import shoal.verticles.coordinator.prefixes.QuicKvTransport;
import shoal.verticles.coordinator.state.CoordinatorDriver;
import shoal.verticles.environment.LogSettings;
import shoal.verticles.trace.Tracer;

/** Carries out what the {@link Engine} decides, and gives each request's events to whoever submitted it. One event loop. */
public final class EngineDriver {
    private static final Logger LOG = LoggerFactory.getLogger(EngineDriver.class);
    private static final Logger REQUESTS = LoggerFactory.getLogger(LogSettings.REQUESTS);
    private static final SecureRandom RANDOM = new SecureRandom();

    private final CoordinatorDriver driver;
    private final CoordinatorStageStreams stages;
    private final Audits audits;
    private final QuicKvTransport prefixes;
    private final ExpertPrediction prediction;
    private final Tracer tracer;
    private final Map<Long, Submitted> submitted = new HashMap<>();
    private final DraftThread drafts;

    private record Submitted(
            Request request,
            Consumer<RequestEvent> listener,
            @Nullable GenerationTrace trace,
            RequestLogLine line) {}

    public EngineDriver(
            CoordinatorDriver driver,
            CoordinatorStageStreams stages,
            Audits audits,
            QuicKvTransport prefixes,
            ExpertPrediction prediction,
            DraftThread drafts,
            Tracer tracer) {
        this.drafts = drafts;
        this.driver = driver;
        this.stages = stages;
        this.audits = audits;
        this.prefixes = prefixes;
        this.prediction = prediction;
        this.tracer = tracer;
    }

    /** A number other than 0 that no peer can guess. */
    public static long newId() {
        return RANDOM.nextLong() | 1;
    }

    private void answer(EngineEffect.Draft question, List<Proposal> proposals) {
        driver.feed(new EngineInput.Drafted(
                question.engine(),
                new SchedulerInput.Proposed(
                        question.wish().session(), question.wish().line(), proposals)));
    }

    /**
     * @param origin null for a request that is not traced
     * @param listener if it throws, it hears of a failure next
     */
    public void submit(Request request, GenerationTrace.@Nullable Origin origin, Consumer<RequestEvent> listener) {
        GenerationTrace trace = origin == null || !tracer.isOn()
                ? null
                : GenerationTrace.begin(tracer, origin, driver, request, stages);
        submitted.put(request.id(), new Submitted(request, listener, trace, new RequestLogLine(request)));
        driver.feed(new EngineInput.Submit(request));
    }

    public void cancel(long request) {
        driver.feed(new EngineInput.Abort(request, ErrorCode.CANCELLED, ErrorCode.CANCELLED.sentence()));
    }

    /** The journal keeps a cancelled answer for its client's return, but none that ends with another code. */
    void discard(long request) {
        driver.feed(new EngineInput.Abort(request, ErrorCode.NOT_ALLOWED, ErrorCode.CANCELLED.sentence()));
    }

    public void carryOut(EngineEffect effect) {
        switch (effect) {
            case EngineEffect.Send wish -> stages.send(wish);
            case EngineEffect.Tell(long request, RequestEvent event) -> tell(request, event);
            case EngineEffect.Join wish ->
                stages.join(
                        wish,
                        () -> wish.tasks().getFirst().section() || isReplica(wish.engine())
                                ? Future.succeededFuture()
                                : audits.joined(wish.engine(), wish.pipeline()));
            case EngineEffect.CloseStage wish -> stages.close(wish);
            case EngineEffect.Draft question ->
                drafts.ask(question, driver.knownModel().tokenizer(), proposals -> answer(question, proposals));
            case EngineEffect.Experts(ExpertFrame.ExpertReport report) -> prediction.hear(report);
            case EngineEffect.AskKv wish -> prefixes.ask(wish);
            case EngineEffect.CancelKv wish -> prefixes.cancel(wish);
            case EngineEffect.PurgePrefixes() -> prefixes.purge();
            case EngineEffect.BeginAudit wish -> audits.begin(wish);
            case EngineEffect.Check wish -> audits.check(wish);
            case EngineEffect.EndAudit(long session) -> audits.end(session);
            case EngineEffect.Doubt(List<NodeId> suspects, String why) -> audits.doubt(suspects, why);
            case EngineEffect.Note(boolean warning, String text) ->
                LOG.atLevel(warning ? Level.WARN : Level.INFO).log("{}", text);
            case EngineEffect.Replicate _,
                    EngineEffect.DropFollower _,
                    EngineEffect.Slow _,
                    EngineEffect.Proven _,
                    EngineEffect.Trouble _,
                    EngineEffect.Outranked _ ->
                throw new IllegalArgumentException(effect.getClass().getSimpleName() + " is another part's");
        }
    }

    private boolean isReplica(long pipeline) {
        return driver.engine() instanceof Engine engine
                && pipeline != engine.number()
                && engine.schedulers().containsKey(pipeline);
    }

    private void tell(long id, RequestEvent event) {
        Submitted of = submitted.get(id);
        if (of == null) {
            return;
        }
        if (of.trace() != null) {
            of.trace().hear(event);
        }
        prediction.hear(of.request(), event);
        of.line().hear(event);
        of.listener().accept(event);
        if (event instanceof RequestEvent.End end) {
            REQUESTS.info(
                    "a request for {}: {}",
                    driver.knownModel().name(),
                    of.line().text(end));
            submitted.remove(id);
        }
    }

    /** An effect threw. The requests that it was for end with an error, and all others go on. */
    public void failed(EngineEffect effect, Throwable fault) {
        String message = Engine.ownFault(fault);
        switch (effect) {
            case EngineEffect.Tell(long request, RequestEvent _) -> {
                driver.feedNow(new EngineInput.Abort(request, ErrorCode.INTERNAL, message));
                try {
                    tell(request, new RequestEvent.Failed(ErrorCode.INTERNAL, message));
                } finally {
                    submitted.remove(request);
                }
            }
            case EngineEffect.Send wish -> driver.feedNow(new EngineInput.Unsent(wish.engine(), wish.frame(), message));
            case EngineEffect.Join wish ->
                driver.feed(new EngineInput.Unreachable(
                        wish.engine(), wish.pipeline().epoch(), message));
            case EngineEffect.BeginAudit wish -> driver.feed(new EngineInput.AuditBegun(wish.session()));
            case EngineEffect.Check wish ->
                driver.feed(new EngineInput.Checked(wish, new CheckOutcome.Unclear(message, List.of())));
            case EngineEffect.Draft question -> answer(question, List.of());
            default -> {} // Nothing waits for these.
        }
    }
}
