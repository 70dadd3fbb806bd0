package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.command.Result;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Progress;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.Slice;
import shoal.core.failover.Journal;
import shoal.core.placement.PlacementEffect;
import shoal.core.prefix.KvTransferPlanner;
import shoal.core.prefix.PageHashes;
import shoal.core.scheduling.EmbeddingQueue;
import shoal.core.scheduling.Scheduler;

/** An engine whose nodes do what the test says, when it says so. Each input returns the engine's reply in short. */
class ScriptedNodes extends PlainSurroundings {
    static final long NUMBER = 7;
    static final int END = 2;
    static final EngineSettings SETTINGS = new EngineSettings(
            "model",
            Hash256.ZERO,
            1 << 20,
            Set.of(END),
            new Scheduler.Settings(1, 4, 99, 4, Duration.ofMinutes(1)),
            new EmbeddingQueue.Settings(1, false, 4, Duration.ofMinutes(1)),
            false,
            0,
            new EngineSettings.Auditing(false, 4, false));

    final Engine engine = new Engine(NUMBER, SETTINGS, this, new Journal(), () -> 1, 0);
    final Deque<BatchHead> underWay = new ArrayDeque<>();
    long nowNanos = Duration.ofHours(1).toNanos();
    Epoch epoch = Epoch.FIRST;
    String order = "cpu";
    int pages = 1 << 16;
    int snapshotPages;
    int outrankedBy;
    int nextToken = 5;
    String user = "";

    /** For one token in one layer. */
    int tokenMicros = 1;

    private final Map<Long, Pipeline> pipelines = new HashMap<>();
    private final List<Object> seen = new ArrayList<>();
    private long ids = 100;

    @Override
    public long nextId() {
        return ++ids;
    }

    List<? extends CoordinatorEffect> handle(CoordinatorInput input) {
        return engine.handle((EngineInput) input, nowNanos);
    }

    String feed(CoordinatorInput input) {
        return handle(input).stream()
                .map(this::take)
                .map(Brief::of)
                .filter(text -> !text.isEmpty())
                .collect(Collectors.joining("; "));
    }

    /** The last effect, event or frame of this kind. */
    <T> T last(Class<T> kind) {
        return seen.reversed().stream()
                .filter(kind::isInstance)
                .map(kind::cast)
                .findFirst()
                .orElseThrow();
    }

    String move(int... nodes) {
        epoch = epoch.next();
        underWay.clear();
        return feed(new EngineInput.Move(pipeline(epoch, IntStream.of(nodes)), true));
    }

    /** The nodes take their last tasks, and hold nothing yet. */
    String join() {
        EngineEffect.Join wish = last(EngineEffect.Join.class);
        return feed(new EngineInput.Joined(
                wish.engine(),
                wish.pipeline().epoch(),
                wish.tasks().stream()
                        .map(task -> new Result.TaskAccepted(
                                wish.engine(),
                                task.stage(),
                                true,
                                pages,
                                true,
                                order,
                                outrankedBy,
                                Result.HeldCopies.NONE,
                                pages * PageHashes.PAGE_POSITIONS,
                                snapshotPages,
                                false))
                        .toList()));
    }

    String place(int... nodes) {
        move(nodes);
        return join();
    }

    /** The prompts of requests 1, 11, 21 … begin alike, and so on. */
    String submit(int id, int prompt, int maxTokens, RequestFeature... features) {
        return resume(id, prompt, maxTokens, 0, features);
    }

    String resume(int id, int prompt, int maxTokens, int had, RequestFeature... features) {
        var progress = had == 0
                ? Progress.NONE
                : new Progress(
                        Collections.nCopies(had, new ChosenToken(5, 0, List.of(), SamplingState.START)),
                        Provenance.of("cpu"),
                        1);
        return feed(new EngineInput.Submit(new Request(
                id,
                user,
                Request.Audience.STREAM,
                Set.of(features),
                Collections.nCopies(prompt, 10 + id % 10),
                maxTokens,
                Sampling.GREEDY,
                List.of(),
                progress,
                null,
                List.of())));
    }

    String restored(int positions) {
        return feed(mover(NUMBER).restored(last(KvMover.Restore.class).prefix().session(), positions, false));
    }

    /** The oldest micro-batch comes back. */
    String back() {
        BatchHead head = underWay.remove();
        Pipeline through = pipelines.get(head.pipeline());
        int tokens = head.slices().stream().mapToInt(Slice::tokenCount).sum();
        List<Integer> micros = through.hops().stream()
                .map(hop -> tokens * tokenMicros * hop.shard().layers().count())
                .toList();
        nowNanos += 1000L * Collections.max(micros);
        return feed(new EngineInput.Heard(
                through.node(head.lastStage()),
                new BatchFrame.TokensSampled(
                        head.pipeline(), head.epoch(), head.number(), micros, tokensOf(head, _ -> nextToken))));
    }

    /** Returns the first reply that has this text. */
    String backUntil(String text) {
        return Stream.generate(this::back)
                .filter(reply -> reply.contains(text))
                .findFirst()
                .orElseThrow();
    }

    String after(double seconds) {
        nowNanos += (long) (1e9 * seconds);
        return feed(new EngineInput.Tick());
    }

    double secondsLeft() {
        return (engine.deadlineNanos() - nowNanos) / 1e9;
    }

    private Object take(Object effect) {
        seen.add(effect);
        return switch (effect) {
            case EngineEffect.Tell tell -> tell.request() + " " + Brief.of(take(tell.event()));
            case RequestEvent.Finished end ->
                "Finished " + end.reason() + (end.provenance().exact() ? "" : " inexact");
            case RequestEvent.Failed _, RequestEvent.PromptPrefilled _ -> effect;
            case RequestEvent _ -> effect.getClass().getSimpleName();
            case EngineEffect.AskKv question -> take(meaning(question));
            case EngineEffect.Send send -> take(send.frame());
            case BatchFrame.TokenBatch batch -> {
                underWay.add(batch.head());
                yield batch.head().slices().stream()
                        .map(slice -> "read " + slice.firstPosition() + "-" + slice.end()
                                + (slice.snapshots().isEmpty() ? "" : " " + slice.snapshots()))
                        .collect(Collectors.joining(" + "));
            }
            case BatchFrame.Release release -> "release " + release.sessions();
            case EngineEffect.Join wish -> {
                pipelines.put(wish.engine(), wish.pipeline());
                yield "join " + wish.pipeline();
            }
            case EngineEffect.CloseStage wish -> "close " + Brief.of(wish.node());
            case KvMover.Restore wish -> "restore at least " + (wish.awaited().held() + KvTransferPlanner.LEAST_GAIN);
            case KvMover.KeepPrefix wish -> "keep as " + wish.prefix().order() + " at " + Brief.of(wish.mirrors());
            case KvMover.CopyPages wish ->
                (wish.goesToSections() ? "seed " : "collect ") + wish.from() + "-" + wish.to()
                        + (wish.snapshots().isEmpty() ? "" : " " + wish.snapshots());
            case EngineEffect.BeginAudit wish -> wish.redo() ? "audit again" : "audit";
            case EngineEffect.Check check ->
                "check " + check.start() + "-" + check.tokens().size();
            case EngineEffect.Note note -> note.text();
            case CoordinatorEffect.Placement(PlacementEffect wish) -> take(wish);
            case PlacementEffect.Note note -> note.text();
            case CoordinatorEffect.Ready _, PlacementEffect.Plan _, PlacementEffect.Improve _ ->
                effect.getClass().getSimpleName();
            case Frame _,
                    EngineEffect.Proven _,
                    EngineEffect.Experts _,
                    PlacementEffect.StandBy _,
                    CoordinatorEffect.Look _ -> "";
            default -> effect;
        };
    }
}
