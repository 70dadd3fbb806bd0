package shoal.core.serving;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.StopReason;
import shoal.core.audit.Checkpoints;
import shoal.core.audit.Receipt;

/**
 * The audit of one answer. {@link Checkpoints} decides when the stages sign, which tokens the client may have, and where a redo begins.
 * This class holds what those decisions are about: the tokens, the pipeline that chose each, and the signatures that make a receipt.
 *
 * <p>An answer that another coordinator began is generated again from where it may not have been checked, and compared. For a receipt
 * that is its first token, since the signatures went with that coordinator.
 */
final class AuditTrail {
    /** What an audit has its engine do with the request. */
    interface Course {
        /** Tells whether all tokens have passed, so that {@link AuditTrail#isDue} is worth asking. */
        void mayFinish(RequestState row, boolean may);

        void promptPrefilled(RequestState row, RequestEvent.PromptPrefilled prefilled);

        void release(RequestState row, ChosenToken token);

        /** Ends the session. */
        void stop(RequestState row);

        /** Begins another session, after the tokens that the audit has left. */
        void redo(RequestState row);

        void finish(RequestState row, StopReason reason, @Nullable Receipt receipt);

        void fail(RequestState row, ErrorCode code, String message);
    }

    private record Made(ChosenToken token, Pipeline through) {}

    /** What a pipeline signed at its last checkpoint. */
    private record Testimony(int length, CheckOutcome.Passed passed) {}

    private final long number;
    private final RequestState row;
    private final EngineSettings settings;
    private final Surroundings world;
    private final ActivePipeline stages;
    private final Course course;
    private final Consumer<EngineEffect> out;
    private final NestedStateMachine<Checkpoints.Input, Checkpoints.Effect> checkpoints;

    /** The client's tokens that are taken as they are. */
    private final List<ChosenToken> given;

    private final List<Made> made = new ArrayList<>();
    private final Map<Epoch, Testimony> testimonies = new HashMap<>();
    private RequestEvent.@Nullable PromptPrefilled promptPrefilled;
    private boolean hasReleased;

    /** How many tokens the client wants, until that many are made; else 0. */
    private int wanted;

    /** The session that is audited. It outlives the generation, since its last checkpoint follows that. */
    private long session;

    private int sessionStart;
    private @Nullable Arithmetic sessionArithmetic;
    private boolean hasMoved;
    private @Nullable Pipeline lastChecked;
    private int lastToken;

    /** @param repeatable whether the stages compute the bits that the client's tokens came from */
    AuditTrail(
            long number,
            RequestState row,
            boolean repeatable,
            EngineSettings settings,
            Surroundings world,
            ActivePipeline stages,
            Course course,
            Consumer<EngineEffect> out) {
        this.number = number;
        this.row = row;
        this.settings = settings;
        this.world = world;
        this.stages = stages;
        this.course = course;
        this.out = out;
        EngineSettings.Auditing auditing = settings.auditing();
        int ahead = auditing.hold() || row.request.audience() != Request.Audience.STREAM ? 0 : 2 * auditing.interval();
        List<ChosenToken> had = row.request.progress().tokens();
        int again = !repeatable ? 0 : row.has(RequestFeature.RECEIPT) ? had.size() : Math.min(had.size(), ahead);
        given = had.subList(0, had.size() - again);
        hasReleased = !had.isEmpty();
        var machine = new Checkpoints(
                new Checkpoints.Settings(auditing.interval(), ahead, row.request.maxTokens() - given.size()));
        machine.resume(had.subList(given.size(), had.size()).stream()
                .map(ChosenToken::id)
                .toList());
        checkpoints = new NestedStateMachine<>(machine, () -> 0, this::carryOut);
    }

    /** The tokens after which the next session begins. */
    List<ChosenToken> answer() {
        return Stream.concat(given.stream(), made.stream().map(Made::token)).toList();
    }

    long session() {
        return session;
    }

    /** Whether the prompt's scores are still to be told. */
    boolean wantsScores() {
        return !hasReleased && made.isEmpty();
    }

    void begin(long next) {
        long before = session;
        session = next;
        sessionStart = made.size();
        hasMoved = false;
        lastChecked = null;
        // In this order the stages keep their transcripts on.
        out.accept(new EngineEffect.BeginAudit(number, stages.pipeline(), next, before != 0));
        if (before != 0) {
            out.accept(new EngineEffect.EndAudit(before));
        }
    }

    void end() {
        if (session != 0) {
            out.accept(new EngineEffect.EndAudit(session));
        }
    }

    void promptPrefilled(RequestEvent.PromptPrefilled prefilled) {
        promptPrefilled = prefilled;
    }

    void sampled(ChosenToken token) {
        sessionArithmetic = made.size() == sessionStart ? stages.arithmetic() : sessionArithmetic;
        made.add(new Made(token, stages.pipeline()));
        feed(new Checkpoints.Input.Token(token.id()));
        if (wanted > 0) {
            enough(wanted);
        }
    }

    void ended(StopReason reason) {
        feed(new Checkpoints.Input.Ended(reason));
    }

    /** During a redo the client is ahead of the stages, which must catch up before they can sign. */
    void enough(int tokens) {
        wanted = tokens - given.size() > made.size() ? tokens : 0;
        if (wanted == 0) {
            feed(new Checkpoints.Input.Enough(tokens - given.size()));
        }
    }

    /** Other stages have taken the session over. */
    void moved() {
        hasMoved = true;
        if (row.has(RequestFeature.AUDITS)
                && made.size() > sessionStart
                && !stages.arithmetic().equals(sessionArithmetic)) {
            feed(new Checkpoints.Input.OtherBits());
        }
    }

    /** @param node null for any */
    void invalidate(@Nullable NodeId node, String why) {
        if (node == null || hasMoved || row.through.runsOn(node) || stages.runOn(node)) {
            feed(new Checkpoints.Input.Spoiled(why));
        }
    }

    /** Whether the answer ends at the next {@link #finishIfDue}. Until then its client may still find a stop text in the last tokens. */
    boolean isDue() {
        return row.unreplicated == 0 && checkpoints.deadlineNanos() == 0;
    }

    void finishIfDue() {
        if (isDue()) {
            feed(new Checkpoints.Input.Tick());
        }
    }

    private void feed(Checkpoints.Input input) {
        checkpoints.feed(input);
        course.mayFinish(row, checkpoints.deadlineNanos() == 0 && !row.isOver());
    }

    private void carryOut(Checkpoints.Effect effect) {
        if (row.isOver()) {
            return;
        }
        switch (effect) {
            case Checkpoints.Effect.Check wish -> check(wish);
            case Checkpoints.Effect.Deliver(int index) -> {
                tellPromptPrefilled();
                course.release(row, made.get(index).token());
            }
            case Checkpoints.Effect.Redo(int count) -> {
                made.subList(count, made.size()).clear();
                testimonies.values().removeIf(testimony -> testimony.length() >= base() + count);
                course.redo(row);
            }
            case Checkpoints.Effect.Stop() -> course.stop(row);
            case Checkpoints.Effect.Finish(StopReason reason, int count) -> {
                tellPromptPrefilled();
                course.finish(
                        row, reason, row.has(RequestFeature.RECEIPT) ? receipt(count, reason == StopReason.EOS) : null);
            }
            case Checkpoints.Effect.Fail(String message) -> course.fail(row, ErrorCode.INTERNAL, message);
        }
    }

    private void tellPromptPrefilled() {
        if (!hasReleased && promptPrefilled != null) {
            course.promptPrefilled(row, promptPrefilled);
        }
        hasReleased = true;
    }

    /** The position of the first token that is made here. */
    private int base() {
        return row.request.prompt().size() + given.size();
    }

    private void check(Checkpoints.Effect.Check wish) {
        if (!row.has(RequestFeature.AUDITS)) {
            feed(new Checkpoints.Input.Passed(wish.ticket(), 0));
            return;
        }
        List<ChosenToken> answer = answer().subList(0, given.size() + wish.count());
        int first = Math.min(given.size() + sessionStart, answer.size());
        List<Integer> prompt = row.request.prompt();
        lastChecked = stages.pipeline();
        out.accept(new EngineEffect.Check(
                number,
                stages.pipeline(),
                session,
                wish,
                row.request.sampling(),
                prompt.size(),
                Stream.concat(prompt.stream(), answer.stream().map(ChosenToken::id))
                        .toList(),
                prompt.size() + first,
                IntStream.rangeClosed(first, answer.size())
                        .mapToObj(index -> index == 0
                                ? SamplingState.START
                                : answer.get(index - 1).state())
                        .toList()));
    }

    /** @param stands whether no stage was lost since a token has passed all of them */
    void checked(EngineEffect.Check check, CheckOutcome outcome, boolean stands) {
        // After a failover, stages may differ without any fault of those that are here now.
        boolean blames = !hasMoved && stands && stages.isAt(check.pipeline().epoch());
        int ticket = check.checkpoint().ticket();
        switch (outcome) {
            case CheckOutcome.Passed passed -> {
                int length = check.tokens().size() - (check.checkpoint().endToken() ? 0 : 1);
                testimonies.put(check.pipeline().epoch(), new Testimony(length, passed));
                lastToken = passed.lastToken();
                feed(new Checkpoints.Input.Passed(ticket, Math.max(0, passed.confirmed() + 1 - base())));
            }
            case CheckOutcome.Unclear(String why, List<NodeId> suspects) -> {
                feed(new Checkpoints.Input.Unclear(ticket, why));
                if (blames && session != check.session()) {
                    out.accept(new EngineEffect.Doubt(suspects, why));
                }
            }
            case CheckOutcome.Spoiled(String why, List<NodeId> suspects) -> {
                out.accept(new EngineEffect.Note(true, "an answer is redone: " + why));
                feed(new Checkpoints.Input.Spoiled(why));
                if (blames) {
                    out.accept(new EngineEffect.Doubt(suspects, why));
                }
            }
        }
    }

    private Receipt receipt(int count, boolean hasEndToken) {
        var through = new ArrayList<Pipeline>();
        made.subList(0, count).forEach(token -> through.add(token.through()));
        Pipeline choseEnd = hasEndToken ? lastChecked : null;
        if (choseEnd != null) {
            through.add(choseEnd);
        }
        var legs = new ArrayList<Receipt.Leg>();
        for (int first = 0; first < through.size(); first = through.lastIndexOf(through.get(first)) + 1) {
            legs.add(leg(through.get(first), base() + first, base() + through.lastIndexOf(through.get(first))));
        }
        List<Integer> answer = answer().stream()
                .limit(given.size() + count)
                .map(ChosenToken::id)
                .toList();
        return new Receipt(
                settings.name(),
                settings.root(),
                row.request.prompt(),
                answer,
                choseEnd == null ? null : lastToken,
                world.text(answer),
                row.has(RequestFeature.IMAGES),
                row.request.sampling(),
                legs);
    }

    private Receipt.Leg leg(Pipeline pipeline, int first, int last) {
        Testimony testimony = testimonies.get(pipeline.epoch());
        CheckOutcome.Passed signed = testimony == null || testimony.length() > last ? null : testimony.passed();
        return new Receipt.Leg(
                first,
                last,
                IntStream.range(0, pipeline.hops().size())
                        .mapToObj(stage -> new Receipt.Share(
                                pipeline.node(stage),
                                pipeline.hops().get(stage).shard().layers(),
                                signed == null ? null : signed.claims().get(stage),
                                signed == null ? null : signed.audits().get(stage)))
                        .toList());
    }
}
