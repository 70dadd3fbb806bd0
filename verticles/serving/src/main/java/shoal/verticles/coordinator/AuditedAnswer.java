package shoal.verticles.coordinator;

import io.vertx.core.Future;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.vision.PictureFeed;
import shoal.codec.audit.Checkpoints;
import shoal.codec.audit.Checkpoints.Effect;
import shoal.codec.audit.Checkpoints.Input;
import shoal.codec.audit.Receipt;
import shoal.codec.audit.SignedClaim;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.TokenLogprob;
import shoal.verticles.driver.EffectLoop;

/** Stands between a generation and its listener, and carries out what {@link Checkpoints} decides. One event loop. */
final class AuditedAnswer {
    private static final Logger LOG = LoggerFactory.getLogger(AuditedAnswer.class);

    private final Audits audits;
    private final Generations generations;
    private final Model model;
    private final Scheduler.Request request;
    private final Generations.Listener listener;
    private final Checkpoints checkpoints;
    private final EffectLoop<Input, Effect> loop;

    /** The request's tokens, then those of {@link #made}. */
    private final List<Integer> tokens;

    private final List<Made> made = new ArrayList<>();

    /** What each pipeline signed at its last checkpoint, and the audits that confirmed it. */
    private final Map<Pipeline, Testimony> testimonies = new LinkedHashMap<>();

    private @Nullable Attempt attempt;
    private @Nullable Runnable promptRead;
    private boolean hasTold;
    private int lastToken;

    private boolean enough;
    private boolean over;

    private record Made(
            int token, float logProbability, List<TokenLogprob> top, SamplingState next, Pipeline through) {}

    private record Testimony(int length, List<@Nullable SignedClaim> claims, List<@Nullable SignedClaim> audits) {}

    /** @param request its session is what the listener's owner cancels it by; each attempt has one of its own */
    AuditedAnswer(
            Audits audits,
            Generations generations,
            Model model,
            Scheduler.Request request,
            Generations.Listener listener,
            Checkpoints checkpoints) {
        this.audits = audits;
        this.generations = generations;
        this.model = model;
        this.request = request;
        this.listener = listener;
        this.checkpoints = checkpoints;
        loop = new EffectLoop<>(
                checkpoints, this::carryOut, (_, fault) -> fail(ErrorCode.INTERNAL, OwnFaults.message(fault)));
        tokens = new ArrayList<>(request.tokens());
    }

    /** One generation; a redo begins another. */
    private final class Attempt implements Generations.Listener {
        final Served served;
        final PipelineCheck.Sampled sampled;
        long session;
        SamplingState next = SamplingState.START;

        @Nullable PipelineCheck check;

        Future<?> checking = Future.succeededFuture();
        boolean hasMoved;
        boolean stopped;

        Attempt(Served served) {
            this.served = served;
            sampled = new PipelineCheck.Sampled(
                    request.sampling(), request.promptSize(), tokens, AuditedAnswer.this::stateAt, tokens.size());
        }

        boolean counts() {
            return attempt == this && !stopped;
        }

        @Override
        public GenerationTrace.@Nullable Origin origin() {
            return listener.origin();
        }

        @Override
        public boolean isTranscribed() {
            return pictures() == null;
        }

        @Override
        public boolean wantsScores() {
            return listener.wantsScores() && !hasTold && sampled.start() == request.promptSize();
        }

        @Override
        public @Nullable PictureFeed pictures() {
            return listener.pictures();
        }

        @Override
        public boolean allowsDrafts() {
            return listener.allowsDrafts();
        }

        @Override
        public void promptRead(int cached, List<Frame.SampledToken> scores) {
            if (counts() && !hasTold) {
                promptRead = () -> listener.promptRead(cached, scores);
            }
        }

        @Override
        public void state(SamplingState state) {
            next = state;
        }

        @Override
        public boolean token(int token, float logProbability, List<TokenLogprob> top) {
            if (counts()) {
                tokens.add(token);
                made.add(new Made(token, logProbability, top, next, served.pipeline()));
                feed(new Input.Token(token));
            }
            return !counts();
        }

        @Override
        public void moved(Pipeline now, boolean exact) {
            if (counts()) {
                hasMoved = true;
                listener.moved(now, exact);
                if (!exact && isTranscribed()) {
                    feed(new Input.OtherBits());
                }
            }
        }

        @Override
        public void helpedInexactly() {
            listener.helpedInexactly();
        }

        @Override
        public void finished(Frame.StopReason reason) {
            if (counts()) {
                feed(new Input.Ended(reason));
            }
        }

        @Override
        public void failed(ErrorCode code, String message) {
            if (counts()) {
                fail(code, message);
            }
        }
    }

    void begin() {
        Served served = generations.served(model);
        if (served == null) {
            fail(ErrorCode.LOST, "this coordinator no longer serves the model. Ask again.");
            return;
        }
        Attempt before = attempt;
        var now = new Attempt(served);
        attempt = now;
        if (before != null) {
            listener.moved(served.pipeline(), true);
        }
        audits.transcribing(served).onComplete(_ -> {
            if (now.counts()) {
                now.session = generations.goOn(
                        model,
                        served.pipeline(),
                        tokens,
                        request.promptSize(),
                        stateAt(tokens.size()),
                        request.maxTokens(),
                        request.sampling(),
                        request.maxRecoveries(),
                        request.user(),
                        now);
            }
        });
    }

    private SamplingState stateAt(int position) {
        int index = position - request.tokens().size();
        return index == 0 ? request.state() : made.get(index - 1).next();
    }

    /** A node is barred: if it computed for this answer, or for a prefix that this answer shares, the answer may be wrong. */
    void spoil(NodeId node, String why) {
        Attempt now = attempt;
        if (now != null && (now.served.pipeline().runsOn(node) || now.hasMoved)) {
            spoil(why);
        }
    }

    void spoil(String why) {
        feed(new Input.Spoiled(why));
    }

    void fail(ErrorCode code, String message) {
        if (end()) {
            listener.failed(code, message);
        }
    }

    private boolean end() {
        boolean isFirst = !over;
        over = true;
        loop.stop();
        drop();
        audits.ended(model, request.session());
        return isFirst;
    }

    private void stop() {
        Attempt now = attempt;
        if (now != null && !now.stopped) {
            now.stopped = true;
            generations.cancel(now.session);
        }
    }

    private void drop() {
        stop();
        if (attempt != null && attempt.check != null) {
            attempt.check.close();
        }
    }

    /** It does without a {@code MachineDriver}, which might queue a token behind the redo that ends its generation. */
    private void feed(Input input) {
        try {
            if (loop.feed(input) && checkpoints.deadlineNanos() == 0) {
                feed(new Input.Tick());
            }
        } catch (RuntimeException fault) {
            LOG.error("the checkpoints of an answer failed", fault);
            fail(ErrorCode.INTERNAL, OwnFaults.message(fault));
        }
    }

    private void carryOut(Effect effect) {
        switch (effect) {
            case Effect.Check wish -> check(Objects.requireNonNull(attempt), wish);
            case Effect.Deliver(int index) -> deliver(index);
            case Effect.Redo(int count) -> redo(count);
            case Effect.Stop() -> stop();
            case Effect.Finish(Frame.StopReason reason, int count) -> finish(reason, count);
            case Effect.Fail(String message) -> fail(ErrorCode.INTERNAL, message);
        }
    }

    private void deliver(int index) {
        if (enough) {
            return;
        }
        tellPromptRead();
        Made token = made.get(index);
        listener.state(token.next());
        if (listener.token(token.token(), token.logProbability(), token.top())) {
            enough = true;
            feed(new Input.Enough(index + 1));
        }
    }

    private void tellPromptRead() {
        if (!hasTold && promptRead != null) {
            promptRead.run();
        }
        hasTold = true;
    }

    private void redo(int count) {
        drop();
        Objects.requireNonNull(attempt).served.dropKept();
        made.subList(count, made.size()).clear();
        tokens.subList(request.tokens().size() + count, tokens.size()).clear();
        testimonies.values().removeIf(testimony -> testimony.length() >= tokens.size());
        audits.redone();
        begin();
    }

    private void check(Attempt of, Effect.Check wish) {
        if (!of.isTranscribed()) {
            feed(new Input.Passed(wish.ticket(), 0));
            return;
        }
        PipelineCheck known = of.check;
        if (known != null && known.pipeline() != of.served.pipeline()) {
            known.close();
            known = null;
        }
        PipelineCheck check = known != null ? known : new PipelineCheck(audits, of.served, of.session, of.sampled);
        of.check = check;
        int size = request.tokens().size() + wish.count();
        // A stop text makes a new checkpoint while the one before may still run, and audits of a stage must not
        // overlap.
        of.checking = of.checking
                .transform(_ -> attempt != of || over
                        ? Future.<PipelineCheck.Outcome>failedFuture("it is not needed any more")
                        : check.check(List.copyOf(tokens.subList(0, size)), wish.endToken()))
                .onSuccess(outcome -> {
                    if (attempt == of && !over) {
                        checked(of, check, wish, outcome);
                    }
                });
    }

    private void checked(Attempt of, PipelineCheck check, Effect.Check wish, PipelineCheck.Outcome outcome) {
        // After a failover, stages may differ without any fault of those that are here now.
        boolean blames = !of.hasMoved && of.served.stands() && of.served.pipeline() == check.pipeline();
        switch (outcome) {
            case PipelineCheck.Outcome.Passed passed -> {
                int length = request.tokens().size() + wish.count() - (wish.endToken() ? 0 : 1);
                testimonies.put(check.pipeline(), new Testimony(length, passed.claims(), check.confirmations()));
                lastToken = passed.lastToken();
                audits.passed();
                feed(new Input.Passed(
                        wish.ticket(),
                        Math.max(0, passed.confirmed() + 1 - request.tokens().size())));
            }
            case PipelineCheck.Outcome.Unclear(String why, List<NodeId> suspects) -> {
                feed(new Input.Unclear(wish.ticket(), why));
                if (blames && attempt != of) {
                    audits.doubt(suspects, why);
                }
            }
            case PipelineCheck.Outcome.Spoiled(String why, List<NodeId> suspects) -> {
                LOG.warn("an answer is redone: {}", why);
                feed(new Input.Spoiled(why));
                if (blames) {
                    audits.doubt(suspects, why);
                }
            }
        }
    }

    private void finish(Frame.StopReason reason, int count) {
        tellPromptRead();
        if (!listener.audience().wantsReceipt()) {
            end();
            OwnFaults.orFail(listener, () -> listener.finished(reason));
            return;
        }
        audits.sign(receipt(count, reason == Frame.StopReason.EOS))
                .onFailure(
                        failure -> fail(ErrorCode.INTERNAL, "the receipt could not be made: " + failure.getMessage()))
                .onSuccess(json -> {
                    if (end()) {
                        OwnFaults.orFail(listener, () -> {
                            listener.receipt(json);
                            listener.finished(reason);
                        });
                    }
                });
    }

    private Receipt receipt(int count, boolean hasEndToken) {
        Attempt last = Objects.requireNonNull(attempt);
        int base = request.tokens().size();
        var through = new ArrayList<Pipeline>();
        made.subList(0, count).forEach(token -> through.add(token.through()));
        boolean knowsEnd = hasEndToken && last.check != null;
        if (knowsEnd) {
            through.add(Objects.requireNonNull(last.check).pipeline());
        }
        var legs = new ArrayList<Receipt.Leg>();

        for (int first = 0; first < through.size(); first = through.lastIndexOf(through.get(first)) + 1) {
            Pipeline pipeline = through.get(first);
            int lastPosition = base + through.lastIndexOf(pipeline);
            Testimony testimony = testimonies.get(pipeline);

            var shares = new ArrayList<Receipt.Share>();
            for (Pipeline.Hop hop : pipeline.hops()) {
                int stage = shares.size();
                NodeId node = hop.node().id();
                LayerRange layers = hop.shard().layers();
                shares.add(
                        testimony == null || testimony.length() > lastPosition
                                ? new Receipt.Share(node, layers, null, null)
                                : new Receipt.Share(
                                        node,
                                        layers,
                                        testimony.claims().get(stage),
                                        testimony.audits().get(stage)));
            }
            legs.add(new Receipt.Leg(base + first, lastPosition, shares));
        }
        List<Integer> answer = tokens.subList(request.promptSize(), base + count);
        return new Receipt(
                model.name(),
                model.manifest().modelRoot(),
                tokens.subList(0, request.promptSize()),
                answer,
                knowsEnd ? lastToken : null,
                model.text(answer),
                !last.isTranscribed(),
                request.sampling(),
                legs);
    }
}
