package shoal.core.scheduling;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.Epoch;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.serving.Brief;

/**
 * A scheduler whose stages do what the test says, when it says so. Each call returns the scheduler's reply, in which {@code 1:0-64} is
 * a slice of session 1. A stage takes 10 ms for a micro-batch and 1 ms for each token, and always samples {@link #TOKEN}.
 */
final class ScriptedStages {
    static final int TOKEN = 5;

    final Scheduler scheduler;
    final Deque<BatchHead> underWay = new ArrayDeque<>();
    Epoch epoch = Epoch.FIRST;
    StageTraits traits = StageTraits.PLAIN;
    long linkMillis;
    int tokensPerMilli = 1;

    /** The sessions whose samplers the last stage knows. */
    final List<Long> opened = new ArrayList<>();

    SchedulerEffect.Draft guess;
    private long nowNanos = Duration.ofSeconds(1).toNanos();

    ScriptedStages(int maxActive, int maxQueued, Drafting drafting) {
        scheduler =
                new Scheduler(7, new Scheduler.Settings(1, maxActive, maxQueued, 2, Duration.ofSeconds(60)), drafting);
    }

    /** No two sessions' prompts begin alike. It survives one loss. */
    static SchedulerRequest request(int session, int prompt, int maxTokens, String user) {
        return new SchedulerRequest(
                session,
                Collections.nCopies(prompt, 100 + session),
                prompt,
                SamplingState.START,
                maxTokens,
                Set.of(),
                Sampling.GREEDY,
                1,
                user,
                false,
                true,
                List.of());
    }

    String submit(int session, int prompt, int maxTokens) {
        return feed(new SchedulerInput.Submit(request(session, prompt, maxTokens, "")));
    }

    String ready(int stages, int pages, Integer... fresh) {
        return ready(stages, pages, true, fresh);
    }

    String ready(int stages, int pages, boolean tried, Integer... fresh) {
        epoch = epoch.next();
        underWay.clear();
        return feed(new SchedulerInput.Ready(epoch, stages, pages, Set.of(fresh), Map.of(), tried, traits));
    }

    /** Lets the scheduler learn the stages' times, and leaves nothing behind. */
    void warmUp() {
        submit(99, 100, 12);
        finish();
        feed(new SchedulerInput.DropKept());
    }

    /** The oldest micro-batch comes back. */
    String back() {
        return back(underWay.element().slices().stream()
                .filter(Slice::sample)
                .flatMap(slice -> IntStream.rangeClosed(
                                slice.end() - slice.drafted().size(), slice.end())
                        .mapToObj(position ->
                                new SessionToken(slice.session(), position, TOKEN, 0, List.of(), SamplingState.START)))
                .toList());
    }

    String back(List<SessionToken> tokens) {
        BatchHead head = underWay.remove();
        int millis = 10 + head.slices().stream().mapToInt(Slice::tokenCount).sum() / tokensPerMilli;
        int stages = head.lastStage() + 1;
        pass(Duration.ofMillis((long) stages * millis + linkMillis));
        return feed(new SchedulerInput.Done(new BatchFrame.TokensSampled(
                7, head.epoch(), head.number(), Collections.nCopies(stages, 1000 * millis), tokens)));
    }

    /** Returns the lengths of the slices in the next so many micro-batches, which come back. */
    String lengths(int count) {
        var all = new StringJoiner(" ");
        for (int i = 0; i < count && !underWay.isEmpty(); i++) {
            all.add(underWay.element().slices().stream()
                    .map(slice -> String.valueOf(slice.tokenCount()))
                    .collect(Collectors.joining("+")));
            back();
        }
        return all.toString();
    }

    String finish() {
        return lengths(Integer.MAX_VALUE);
    }

    /** The oldest micro-batch fails because of this session. */
    String fail(ErrorCode code, long session) {
        BatchHead head = underWay.remove();
        return feed(new SchedulerInput.Failed(
                new BatchFrame.StageFailed(7, head.epoch(), head.number(), List.of(session), code, "no")));
    }

    void pass(Duration time) {
        nowNanos += time.toNanos();
    }

    long millisLeft() {
        return Math.round((scheduler.deadlineNanos() - nowNanos) / 1e6);
    }

    String expire() {
        nowNanos = scheduler.deadlineNanos();
        return feed(new SchedulerInput.Tick());
    }

    String feed(SchedulerInput input) {
        return scheduler.handle(input, nowNanos).stream()
                .map(this::take)
                .filter(text -> !text.isEmpty())
                .collect(Collectors.joining("; "));
    }

    private String take(SchedulerEffect effect) {
        return switch (effect) {
            case SchedulerEffect.Send(BatchFrame.TokenBatch batch) -> send(batch.head());
            case SchedulerEffect.SendAgain(BatchFrame.Replay replay) -> "replay " + send(replay.head());
            case SchedulerEffect.Send(BatchFrame.OpenSequence open) -> {
                opened.add(open.session());
                yield "";
            }
            case SchedulerEffect.Send _, SchedulerEffect.Proven _ -> "";
            case SchedulerEffect.Release(BatchFrame.Release release) -> "release " + release.sessions();
            case SchedulerEffect.Emit emit -> "token of " + emit.session();
            case SchedulerEffect.Draft wish -> {
                guess = wish;
                yield "guess " + wish.most() + " after " + wish.tokens().size();
            }
            default -> Brief.of(effect);
        };
    }

    private String send(BatchHead head) {
        underWay.add(head);
        return head.slices().stream()
                .map(slice -> slice.session() + ":" + slice.firstPosition() + "-" + slice.end()
                        + (slice.snapshots().isEmpty() ? "" : " keeps " + slice.snapshots()))
                .collect(Collectors.joining(" + "));
    }
}
