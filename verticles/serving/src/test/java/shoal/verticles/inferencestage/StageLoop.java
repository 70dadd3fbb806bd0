package shoal.verticles.inferencestage;

import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.command.Result;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FrameDecoder;
import shoal.codec.wire.FrameEncoder;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.StreamKind;
import shoal.core.draft.Proposal;
import shoal.core.prefix.KvMessage;
import shoal.core.scheduling.CopiedPages;
import shoal.core.scheduling.Scheduler;
import shoal.core.scheduling.SchedulerEffect;
import shoal.core.scheduling.SchedulerInput;
import shoal.core.scheduling.SchedulerRequest;
import shoal.core.scheduling.StageTraits;
import shoal.engine.generate.PromptLookup;
import shoal.engine.model.Stage;
import shoal.engine.sampling.TokenHistory;

/** Coordinator and stages, with a clock that goes on by a step a frame. */
final class StageLoop implements AutoCloseable {
    static final int TOKENS = 30;

    /** That a stage takes for a micro-batch. */
    private static final int BUSY_MICROS = 500;

    private final Tokenizer tokenizer;
    int failures;
    boolean mayFail;
    int recoveries = 10;
    private boolean transcribes;
    private final ArrayDeque<StageExpertPaging.Deferral> deferrals = new ArrayDeque<>();
    private final List<Stage> layers;
    ActivationType type;
    private final long stepNanos;
    private final long copyBytes;
    final Scheduler scheduler;
    final PipelineStage[] stages;

    /** Of the nodes that stand by, one for each stage. */
    private final KvBackupStore[] shelves;

    private final ArrayDeque<SchedulerInput> inputs = new ArrayDeque<>();
    final Map<Long, List<Integer>> said = new HashMap<>();
    final Map<Long, String> ended = new HashMap<>();
    final Map<Long, SchedulerEffect.PromptPrefilled> read = new HashMap<>();
    private Epoch epoch = Epoch.FIRST;
    private long now;
    float lastLogProbability;
    int sliced;
    int drafted;
    int replayed;

    /** Layers that stages have computed before they were asked to. */
    int layersAhead;

    private int frames;

    /** The most positions that a slice ran ahead. */
    int unverified;

    private final @Nullable IntUnaryOperator draftModel;

    StageLoop(Tokenizer tokenizer, List<Stage> layers, ActivationType type, long stepNanos, long copyBytes) {
        this(tokenizer, layers, type, stepNanos, copyBytes, null);
    }

    /** @param draftModel its guess for each position; it is quicker than the stages */
    StageLoop(
            Tokenizer tokenizer,
            List<Stage> layers,
            ActivationType type,
            long stepNanos,
            long copyBytes,
            @Nullable IntUnaryOperator draftModel) {
        this.draftModel = draftModel;
        this.tokenizer = tokenizer;
        stages = new PipelineStage[layers.size()];
        shelves = new KvBackupStore[layers.size()];
        this.layers = layers;
        this.copyBytes = copyBytes;
        this.type = type;
        this.stepNanos = stepNanos;
        scheduler = new Scheduler(
                7,
                new Scheduler.Settings(1, 16, 16, 4, Duration.ofSeconds(60)),
                (tokens, most) -> new PromptLookup().draft(new TokenHistory(tokens), most));
        if (draftModel != null) {
            scheduler.withDraftModel();
        }
        for (int stage = 0; stage < layers.size(); stage++) {
            shelves[stage] = new KvBackupStore(copyBytes);
            stages[stage] = fresh(stage);
        }
        join(Set.of(0, 1), Map.of());
    }

    /** A node that stood by; another one stands by for it. */
    private PipelineStage fresh(int stage) {
        KvBackupStore shelf = shelves[stage];
        shelves[stage] = new KvBackupStore(copyBytes);
        var made = new PipelineStage(layers.get(stage), () -> tokenizer, 1 << 20, shelf, _ -> {});
        made.copyAnew();
        return made;
    }

    private void join(Set<Integer> fresh, Map<Integer, CopiedPages> copies) {
        epoch = epoch.next();
        for (PipelineStage stage : stages) {
            stage.join(epoch);
            if (transcribes) {
                stage.transcript().begin(1 << 26);
            }
        }
        List<StageTraits.Room> rooms = layers.stream()
                .map(stage ->
                        new StageTraits.Room(1000, Long.signum(stage.memory().snapshotBytes())))
                .toList();
        var traits = new StageTraits(
                rooms, BatchHead.MAX_TOKENS, layers.getLast().draftBlock() != null, false, 0, Integer.MAX_VALUE);
        inputs.add(new SchedulerInput.Ready(epoch, layers.size(), 1000, fresh, copies, false, traits));
    }

    /** Requests from now on are transcribed. */
    void transcribe() {
        transcribes = true;
        for (PipelineStage stage : stages) {
            stage.transcript().begin(1 << 26);
        }
    }

    void takeOver(int... lost) {
        inputs.removeIf(
                input -> input instanceof SchedulerInput.Done || input instanceof SchedulerInput.Failed); // under way
        inputs.add(new SchedulerInput.Lost("a machine is gone"));
        var copies = new HashMap<Integer, CopiedPages>();
        for (int stage : lost) {
            stages[stage].close();
            Result.HeldCopies held = shelves[stage].held(7, layers.get(stage), _ -> true);
            stages[stage] = fresh(stage);
            copies.put(stage, new CopiedPages(held.positions(), 1));
        }
        join(copies.keySet(), copies);
    }

    void submit(long session, List<Integer> prompt, Sampling sampling) {
        submit(session, prompt, sampling, false);
    }

    void submit(long session, List<Integer> prompt, Sampling sampling, boolean scored) {
        said.put(session, new ArrayList<>());
        var request = new SchedulerRequest(
                session,
                prompt,
                prompt.size(),
                SamplingState.START,
                TOKENS,
                tokenizer.endOfGeneration(),
                sampling,
                recoveries,
                "user",
                scored,
                true,
                List.of());
        inputs.add(transcribes ? new SchedulerInput.SubmitTranscribed(request) : new SchedulerInput.Submit(request));
    }

    /** @return false when nothing is left to do */
    boolean step() {
        SchedulerInput input = inputs.poll();
        if (input == null) {
            return false;
        }
        now += stepNanos;
        List.copyOf(scheduler.handle(input, now)).forEach(this::carryOut);
        return true;
    }

    /** Waits for the experts of the sequences that were set aside first, and resumes them. @return false if none was */
    boolean awaitExperts() {
        StageExpertPaging.Deferral first = deferrals.poll();
        if (first != null) {
            first.experts().join();
            first.sessions().forEach(session -> inputs.add(new SchedulerInput.Resume(session)));
        }
        return first != null;
    }

    private void carryOut(SchedulerEffect effect) {
        switch (effect) {
            case SchedulerEffect.Send(Frame frame) -> take(0, frame);
            case SchedulerEffect.SendAgain(BatchFrame.Replay replay) -> {
                replayed++;
                take(replay.head().stage(), replay);
            }
            case SchedulerEffect.Release(BatchFrame.Release release) -> {
                for (PipelineStage stage : stages) {
                    stage.release(release);
                }
            }
            case SchedulerEffect.PromptPrefilled prompt -> read.put(prompt.session(), prompt);
            case SchedulerEffect.Emit emit -> {
                said.get(emit.session()).add(emit.token());
                lastLogProbability = emit.logProbability();
            }
            case SchedulerEffect.Finish(long session, StopReason reason) -> ended.put(session, reason.name());
            case SchedulerEffect.Fail fail when mayFail -> ended.put(fail.session(), fail.message());
            case SchedulerEffect.Fail fail -> throw new AssertionError(fail.toString());
            case SchedulerEffect.Trouble trouble -> throw new AssertionError(trouble.toString());
            case SchedulerEffect.Proven _ -> {}
            case SchedulerEffect.Draft wish -> {
                int from = wish.tokens().size();
                List<Proposal> drafts = IntStream.range(from, from + wish.most())
                        .map(Objects.requireNonNull(draftModel))
                        .mapToObj(token -> new Proposal(token, Proposal.Source.MODEL))
                        .toList();
                inputs.addFirst(new SchedulerInput.Proposed(wish.session(), wish.line(), drafts));
            }
        }
    }

    private void take(int stage, Frame frame) {
        Frame result = switch (frame) {
            case BatchFrame.TokenBatch batch -> {
                BatchHead head = batch.head();
                sliced = Math.max(sliced, head.slices().size());
                unverified = Math.max(unverified, head.slices().getFirst().unverified());
                drafted += head.slices().stream()
                        .mapToInt(slice -> slice.drafted().size())
                        .sum();
                yield stages[stage].run(task(stage), batch);
            }
            case BatchFrame.Activation batch -> stages[stage].run(task(stage), batch);
            case BatchFrame.Replay(BatchHead head) -> stages[stage].replay(task(stage), head);
            case BatchFrame.OpenSequence open -> {
                if (stage + 1 < layers.size()) {
                    yield open.next();
                }
                stages[stage].open(open);
                yield null;
            }
            case BatchFrame.SequenceTokens tokens -> {
                if (stage + 1 < layers.size()) {
                    yield tokens.next();
                }
                stages[stage].learn(tokens);
                yield null;
            }
            default -> throw new AssertionError(frame.toString());
        };
        switch (result) {
            case null -> {}
            case BatchFrame.TokensSampled sampled -> inputs.add(new SchedulerInput.Done(timed(sampled)));
            case BatchFrame.StageFailed failed -> {
                failures++;
                if (failed.code() == ErrorCode.WAITING) {
                    deferrals.add(stages[stage]
                            .paging()
                            .takeDeferral(failed.sessions())
                            .orElseThrow());
                }
                inputs.add(new SchedulerInput.Failed(failed));
            }
            default -> take(stage + 1, result);
        }
        if (result instanceof BatchFrame.Activation sent) {
            stages[stage].rows().giveBack(sent.values());
        }
        // The coordinator's answer comes after none, one or two layers, or late.
        for (int left = frames++ % 4 == 3 ? 100 : frames % 3; left > 0 && stages[stage].computeAhead(); left--) {
            layersAhead++;
        }
        copy(stage);
    }

    /** What is new goes to the node that stands by, as the wire has it. */
    private void copy(int stage) {
        var decoder = new FrameDecoder(StreamKind.STAGE);
        for (List<Frame> frames;
                !(frames = stages[stage].nextCopies(task(stage), "order", 1).frames()).isEmpty(); ) {
            frames.forEach(
                    sent -> decoder.feed(ByteBuffer.wrap(FrameEncoder.toBytes(sent)), frame -> shelve(stage, frame)));
        }
    }

    private void shelve(int stage, Frame frame) {
        var sender = new NodeId(Hash256.ZERO);
        switch (frame) {
            case KvCacheFrame.SnapshotPart part -> shelves[stage].put(layers.get(stage), sender, part);
            case KvCacheFrame.KeyValues pages -> shelves[stage].put(layers.get(stage), sender, pages);
            case BatchFrame.Release release -> shelves[stage].release(release, sender::equals);
            default ->
                shelves[stage].begin(
                        layers.get(stage),
                        sender,
                        (KvMessage.BeginBackup) KvMessage.of(frame),
                        stages[stage].copies()::take);
        }
    }

    /** By the loop's clock, not by this machine's: whether drafts are worth while depends on it. */
    private static BatchFrame.TokensSampled timed(BatchFrame.TokensSampled frame) {
        List<Integer> busy = Collections.nCopies(frame.busyMicros().size(), BUSY_MICROS);
        return new BatchFrame.TokensSampled(
                frame.pipeline(), frame.epoch(), frame.microBatch(), busy, frame.tokens(), frame.guesses());
    }

    private Command.ExecuteTask task(int stage) {
        var contact = new Contact(new NodeId(Hash256.ZERO), List.of(new Endpoint("127.0.0.1", 9)));
        return new Command.ExecuteTask(
                7,
                epoch,
                stage,
                stage,
                layers.get(stage).range(),
                Hash256.ZERO,
                stage + 1 < layers.size() ? contact : null,
                contact,
                type,
                512,
                false,
                new Command.Term(Hash256.ZERO, 1),
                new Command.Senders(null, contact.id()),
                false,
                false);
    }

    @Override
    public void close() {
        for (int stage = 0; stage < layers.size(); stage++) {
            stages[stage].close();
            shelves[stage].close();
        }
    }
}
