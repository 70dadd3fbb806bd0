package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.IntUnaryOperator;
import java.util.function.LongConsumer;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Bounds;
import shoal.codec.base.Epoch;
import shoal.codec.command.Command;
import shoal.codec.text.Tokenizer;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.DraftedTokens;
import shoal.codec.wire.EmbeddingFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.core.failover.ReplayLog;
import shoal.core.failover.StageLedger;
import shoal.engine.expert.ExpertCache;
import shoal.engine.generate.Snapshots;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/**
 * One stage of one pipeline, and all that it holds of sequences: keys and values, how to sample, and what it has sent. Owns the
 * sequences' memory; to be closed before the stage. On the computing thread alone, but for {@link #rows} and {@link #announce}, which are for any thread.
 */
final class PipelineStage implements AutoCloseable {
    private static final int MAX_SEQUENCES = 4096;

    /** Micro-batches that are begun and wait for layers. */
    private static final int MAX_WAITING = 64;

    /** Tokens that one micro-batch may score. Each takes a whole row of logits. */
    private static final int MAX_SCORED = 256;

    /** Where attention still costs little beside the weights. */
    private static final int EARLY_POSITIONS = 256;

    private final Stage stage;
    private final Supplier<Tokenizer> tokenizer;
    private final StageLedger ledger = new StageLedger();
    private final ReplayLog log;
    private final KvBackupStore shelf;
    private final KvBackupFrameBuilder copies;
    private final boolean isSection;

    private final @Nullable MtpDrafting drafting;
    private final PendingImageRows images = new PendingImageRows();
    private final ActivationBuffers rows;
    private final StageAuditTranscripts transcript;
    private final EmbeddingBatchRunner embedding;
    private final EagerDecodeStep early;
    private final Map<Long, SequenceMemory> sequences = new HashMap<>();
    private final Map<Long, SequenceSampler> samplings = new HashMap<>();

    /** Sequences that are opened, and have not had their first token here. The next micro-batch is likely to bring their prompts. */
    private final Set<Long> newcomers = new HashSet<>();

    /** Those whose opening waits for this thread. */
    private final AtomicInteger announced = new AtomicInteger();

    private final LongConsumer tokenNanos;
    private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();
    private @Nullable StageExpertPaging paging;
    private boolean closed;
    private float[] logits = new float[0];
    private ActivationType loggedType = ActivationType.F32;

    /** A micro-batch that waits for layers; the output is its own. */
    private record Waiting(
            Command.ExecuteTask task,
            BatchHead head,
            List<Integer> busyBefore,
            Batch asked,
            Stage.Waiting batch,
            MemorySegment output,
            long[] computedNanos) {}

    /**
     * What came of a micro-batch that had waited for layers.
     *
     * @param made what is to be sent; null while it waits again, or if it failed
     */
    record Step(
            Command.ExecuteTask task,
            BatchHead head,
            @Nullable Frame made,
            @Nullable RuntimeException failure) {}

    /**
     * @param logBytes what may be kept of what was sent
     * @param shelf with what it may have been sent of the stage that it takes over from
     * @param tokenNanos told how long a token took where that can be compared with others
     */
    PipelineStage(
            Stage stage, Supplier<Tokenizer> tokenizer, long logBytes, KvBackupStore shelf, LongConsumer tokenNanos) {
        this(stage, tokenizer, logBytes, shelf, tokenNanos, false);
    }

    /** A section only prefills prompts, and nothing takes over from it. */
    static PipelineStage section(Stage stage) {
        return new PipelineStage(
                stage,
                () -> {
                    throw new IllegalStateException("a section chooses no tokens");
                },
                0,
                new KvBackupStore(0),
                _ -> {},
                true);
    }

    private PipelineStage(
            Stage stage,
            Supplier<Tokenizer> tokenizer,
            long logBytes,
            KvBackupStore shelf,
            LongConsumer tokenNanos,
            boolean isSection) {
        this.isSection = isSection;
        copies = new KvBackupFrameBuilder(stage, sequences, ledger);
        this.shelf = shelf;
        this.stage = stage;
        this.rows =
                new ActivationBuffers(stage.inputWidth(), stage.isLast() ? stage.inputWidth() : stage.outputWidth());
        this.drafting = isSection ? null : MtpDrafting.of(stage);
        this.transcript = new StageAuditTranscripts(stage);
        this.early = new EagerDecodeStep(stage, rows::output, drafting == null ? batch -> batch : drafting::observing);
        this.embedding = new EmbeddingBatchRunner(stage, rows);
        this.tokenNanos = tokenNanos;
        this.tokenizer = tokenizer;
        this.log = new ReplayLog(logBytes);
    }

    Stage stage() {
        return stage;
    }

    boolean isSection() {
        return isSection;
    }

    /** Before its first micro-batch. @param cache null if the stage's experts are not paged */
    PipelineStage paged(@Nullable ExpertCache cache, long timeoutNanos) {
        paging = cache == null ? null : new StageExpertPaging(stage, cache, timeoutNanos);
        return this;
    }

    @Nullable StageExpertPaging paging() {
        return paging;
    }

    EmbeddingBatchRunner embedding() {
        return embedding;
    }

    StageAuditTranscripts transcript() {
        return transcript;
    }

    /** A stage that signs computes all its experts itself, or it would be blamed for a holder's error. @param inputBytes as {@link StageAuditTranscripts#begin} */
    void transcribe(long inputBytes) {
        if (closed) {
            return;
        }
        if (paging != null && !transcript.isOn()) {
            paging.cache().computeAllHere();
        }
        transcript.begin(inputBytes);
    }

    void stopTranscribing() {
        if (paging != null && transcript.isOn()) {
            paging.cache().allowElsewhere();
        }
        transcript.pause();
    }

    ActivationBuffers rows() {
        return rows;
    }

    /** What waits for layers is dropped with an older epoch. @return whether it belongs to this epoch now, and knew of no earlier one */
    boolean join(Epoch epoch) {
        if (!waiting.isEmpty() && !ledger.isOf(epoch)) {
            forgetAll();
        }
        newcomers.clear();
        boolean fresh = ledger.sequences() == 0;
        ledger.join(epoch);
        return fresh;
    }

    /**
     * Runs a micro-batch of token ids. Gives the frame to send, or null for one that is of another epoch, came twice, or waits for layers
     * that are still on their way ({@link #goOn}).
     */
    @Nullable Frame run(Command.ExecuteTask task, BatchFrame.TokenBatch batch) {
        if (!ledger.take(batch.head())) {
            return null;
        }
        transcript.comes(batch);
        int[] ids = new int[batch.tokens().size()];
        for (int i = 0; i < ids.length; i++) {
            ids[i] = batch.tokens().get(i);
        }
        return early.claim(batch.head(), ids) instanceof EagerDecodeStep.Begun begun
                ? finish(task, batch.head(), begun)
                : run(task, batch.head(), List.of(), () -> new Batch.Input.Tokens(ids));
    }

    /** Computes a little of the step that is likely to come next. Returns false if there is nothing more to do. */
    boolean computeAhead() {
        return paging == null && drafting == null && early.advance();
    }

    /** Gives a device the step that is likely to come next. */
    void queueAhead() {
        if (awaitsNewcomers()) {
            early.expectOther();
        } else if (paging == null) {
            early.start();
        }
    }

    /** Whether that step needs only to be started. */
    boolean isPrepared() {
        return early.isPrepared();
    }

    private boolean awaitsNewcomers() {
        return announced.get() > 0 || !newcomers.isEmpty();
    }

    /** A sequence is about to be {@linkplain #open opened}. Returns what is to run just before that. */
    Runnable announce() {
        announced.incrementAndGet();
        return announced::decrementAndGet;
    }

    private Frame finish(Command.ExecuteTask task, BatchHead head, EagerDecodeStep.Begun step) {
        long begun = System.nanoTime() - step.spentNanos();
        try {
            transcript.took(task, head, step.batch(), sequences);
            early.finish(step, head, !awaitsNewcomers());
            if (drafting != null) {
                drafting.follow(head, step.batch(), step::sliceFor);
            }
            computed(head, begun);
            return sampleAndFollow(head, step.batch(), step.output(), step::sliceFor, List.of(), begun);
        } catch (RuntimeException failure) {
            early.undo();
            transcript.forget(head);
            throw failure;
        }
    }

    private void computed(BatchHead head, long sinceNanos) {
        transcript.computed(head);

        if (isOneEarlyToken(head)) {
            tokenNanos.accept(System.nanoTime() - sinceNanos);
        }
        note(head);
    }

    private void note(BatchHead head) {
        ledger.computed(head);
        for (Slice slice : head.slices()) {
            copies.grown(slice.session(), slice.parent());
        }
    }

    /** @param order gives the batch's slice for each of the head's */
    private Frame sampleAndFollow(
            BatchHead head,
            Batch batch,
            MemorySegment output,
            IntUnaryOperator order,
            List<Integer> busyBefore,
            long begun) {
        Frame made = sampled(head, new BatchLogits(stage, batch, output), order, busyBefore, begun);
        if (made instanceof BatchFrame.TokensSampled chosen && batch.pictures() == null) {
            early.follow(head, i -> batch.slices().get(order.applyAsInt(i)), chosen.tokens());
        } else {
            early.undo();
        }
        return made;
    }

    /** Keeps rows for the micro-batch of token ids that follows them. */
    void expect(EmbeddingFrame.PictureRows next) {
        early.undo();
        images.add(next);
    }

    /** Runs a micro-batch of the stage before. */
    @Nullable Frame run(Command.ExecuteTask task, BatchFrame.Activation batch) {
        if (!ledger.take(batch.head())) {
            return null;
        }
        transcript.comes(batch);
        if (batch.hiddenSize() != stage.inputWidth()) {
            throw new IllegalStateException("layers " + stage.range() + " got rows of " + batch.hiddenSize()
                    + " values, theirs have " + stage.inputWidth());
        }
        return run(
                task,
                batch.head(),
                batch.busyMicros(),
                () -> new Batch.Input.Activations(rows.decode(
                        batch.activationType(), batch.values(), batch.head().tokenCount())));
    }

    private @Nullable Frame run(
            Command.ExecuteTask task, BatchHead head, List<Integer> busyBefore, Supplier<Batch.Input> source) {
        head.slices().stream().filter(Slice::copied).forEach(slice -> takeUp(task, slice));
        List<Long> lacking = ledger.lacking(head, this::resumes);
        if (!lacking.isEmpty()) {
            return failed(head, lacking, ErrorCode.NOT_FOUND, "it lacks what came before");
        }
        if (sequences.size() + head.slices().size() > MAX_SEQUENCES) {
            List<Long> all = head.slices().stream().map(Slice::session).toList();
            return failed(head, all, ErrorCode.BUSY, "it holds " + MAX_SEQUENCES + " sequences already");
        }
        long begun = System.nanoTime();
        Batch.Input input = source.get();
        if (input instanceof Batch.Input.Tokens != stage.isFirst()) {
            throw new IllegalStateException("layers " + stage.range() + " got the input of another stage");
        }
        Batch batch;
        MemorySegment output;
        try {
            batch = images.attach(new Batch(slices(head), input), head, stage.pictureWidth());
            transcript.took(task, head, batch, sequences);
            if (!waiting.isEmpty() || stage.layersHere() < stage.range().count()) {
                return begin(task, head, busyBefore, batch);
            }
            output = rows.output(stage.outputBytes(batch));
            long computing = System.nanoTime();
            if (paging == null) {
                compute(head, batch, output);
            } else if (paging.run(head, batch, () -> compute(head, batch, output))
                    instanceof StageExpertPaging.Setback setback) {
                return failed(head, setback.sessions(), setback.code(), setback.why());
            }
            computed(head, computing);
        } catch (RuntimeException failure) {
            transcript.forget(head);
            forgetWhatFailed(head);
            throw failure;
        }
        return stage.isLast()
                ? sampleAndFollow(head, batch, output, i -> i, busyBefore, begun)
                : handedOn(task, head, output, busyBefore, begun);
    }

    private void compute(BatchHead head, Batch batch, MemorySegment output) {
        if (drafting == null) {
            stage.run(batch, output);
        } else {
            Batch observed = drafting.observing(batch);
            stage.run(observed, output);
            drafting.follow(head, observed, i -> i);
        }
    }

    private boolean resumes(long session, int position) {
        SequenceMemory memory = sequences.get(session);
        return memory != null && memory.resumePoint(position) == position;
    }

    /** Computes a micro-batch as far as the layers that are here reach, and no further than the one before it has come. */
    private @Nullable Frame begin(Command.ExecuteTask task, BatchHead head, List<Integer> busyBefore, Batch batch) {
        if (waiting.size() >= MAX_WAITING) {
            List<Long> all = head.slices().stream().map(Slice::session).toList();
            transcript.forget(head);
            return failed(head, all, ErrorCode.BUSY, MAX_WAITING + " micro-batches wait for layers already");
        }
        int layers = waiting.isEmpty()
                ? stage.layersHere()
                : waiting.getLast().batch().layers();
        long begun = System.nanoTime();
        MemorySegment output = Arena.ofAuto().allocate(Math.max(1, stage.outputBytes(batch)), Long.BYTES);
        Stage.Waiting begin = stage.begin(batch, output, layers);
        waiting.add(new Waiting(task, head, busyBefore, batch, begin, output, new long[] {System.nanoTime() - begun}));
        note(head);
        return null;
    }

    /** How many layers are computed of each micro-batch that waits, in order. */
    List<Integer> waiting() {
        return waiting.stream().map(each -> each.batch().layers()).toList();
    }

    /** More layers may have come: the first micro-batch that can goes on. Null if none can. */
    @Nullable Step goOn() {
        int reached = stage.layersHere();
        for (Waiting next : waiting) {
            int computed = next.batch().layers();
            if (computed < reached || next.batch().isDone()) {
                return goOn(next, reached);
            }
            reached = computed;
        }
        return null;
    }

    private Step goOn(Waiting next, int layers) {
        long begun = System.nanoTime();
        try {
            if (!next.batch().isDone()) {
                next.batch().goOn(layers);
            }
            next.computedNanos()[0] += System.nanoTime() - begun;
            if (!next.batch().isDone()) {
                return new Step(next.task(), next.head(), null, null);
            }
            waiting.remove(next);
            long since = System.nanoTime() - next.computedNanos()[0];
            Frame made = stage.isLast()
                    ? sampled(
                            next.head(),
                            new BatchLogits(stage, next.asked(), next.output()),
                            i -> i,
                            next.busyBefore(),
                            since)
                    : handedOn(next.task(), next.head(), next.output(), next.busyBefore(), since);
            return new Step(next.task(), next.head(), made, null);
        } catch (RuntimeException failure) {
            waiting.remove(next);
            for (Slice slice : next.head().slices()) {
                forget(slice.session());
            }
            return new Step(next.task(), next.head(), null, failure);
        }
    }

    private void forget(long session) {
        transcript.forget(session);
        ledger.forget(session);
        close(session);
    }

    private void forgetAll() {
        waiting.clear();
        List.copyOf(sequences.keySet()).forEach(this::forget);
    }

    /** What it lacks of a sequence, as far as it was sent copies of it. */
    private void takeUp(Command.ExecuteTask task, Slice slice) {
        if (ledger.length(slice.session()) >= slice.firstPosition()) {
            return;
        }
        // A prefix from the disk is continued. What an interrupted refill has left may end anywhere.
        if (ledger.length(slice.session()) % CacheShape.PAGE_POSITIONS != 0) {
            forget(slice.session());
        }
        SequenceMemory memory = sequences.computeIfAbsent(slice.session(), _ -> stage.openSequence());
        try {
            if (shelf.take(
                    task.pipeline(), stage, task::isCopiedStage, slice.session(), slice.firstPosition(), memory)) {
                ledger.takenUp(slice.session(), slice.firstPosition());
            }
        } catch (RuntimeException failure) {
            forget(slice.session());
            throw failure;
        }
    }

    /** As {@link shoal.engine.prefix.StageSessions#fork}. */
    @Nullable SequenceMemory forkAtPage(long session, int most) {
        early.beforeFork();
        SequenceMemory memory = sequences.get(session);
        if (memory == null || !waiting.isEmpty()) {
            return null;
        }
        int length = memory.resumePoint(Math.min(most, ledger.length(session)));
        while (length % CacheShape.PAGE_POSITIONS != 0) {
            length = memory.resumePoint(length - length % CacheShape.PAGE_POSITIONS);
        }
        return length == 0 ? null : memory.fork(length);
    }

    void read(long session, Consumer<SequenceMemory> reader) {
        early.undo(session);
        if (!(sequences.get(session) instanceof SequenceMemory memory) || !waiting.isEmpty()) {
            throw new IllegalStateException("layers " + stage.range() + " do not hold that sequence");
        }
        reader.accept(memory);
    }

    /** Pages that come late must not replace what an answering stage has computed since, so only a section goes back for them. */
    void append(long session, int from, Consumer<SequenceMemory> writer) {
        if (isSection && from == 0 && !closed) {
            forgetAll();
            sequences.put(session, stage.openSequence());
        }
        read(session, memory -> {
            if (isSection && memory.length() > from) {
                memory.truncate(from);
            }
            if (memory.length() != from) {
                throw new IllegalStateException(
                        "layers " + stage.range() + " are at position " + memory.length() + ", not at " + from);
            }
            writer.accept(memory);
            ledger.takenUp(session, memory.length());
            copies.grown(session, 0);
        });
    }

    /** Holds a restored prefix as a session, until it is released. One that comes twice, or late, replaces nothing. */
    void adopt(long session, SequenceMemory memory) {
        if (!closed && ledger.length(session) >= memory.length() && resumes(session, memory.length())) {
            memory.close();
            return;
        }
        if (closed || sequences.size() >= MAX_SEQUENCES || sequences.containsKey(session)) {
            memory.close();
            throw new IllegalStateException("layers " + stage.range() + " take no further sequence");
        }
        sequences.put(session, memory);
        ledger.restored(session, memory.length());
        copies.grown(session, 0);
    }

    KvBackupFrameBuilder copies() {
        return copies;
    }

    /** Tells the {@link #copies} of a new stream to a spare. */
    void copyAnew() {
        if (!closed) {
            copies.open();
        }
    }

    /** As {@link KvBackupFrameBuilder#next}; nothing while the sequences still lack layers. */
    KvBackupFrameBuilder.Batch nextCopies(Command.ExecuteTask task, String order, long mostBytes) {
        return waiting.isEmpty()
                ? copies.next(task, order, mostBytes)
                : new KvBackupFrameBuilder.Batch(List.of(), true);
    }

    /** Of such tokens all take about as long: there is little to attend to yet. */
    private static boolean isOneEarlyToken(BatchHead head) {
        return head.tokenCount() == 1 && head.slices().getFirst().firstPosition() < EARLY_POSITIONS;
    }

    private List<Batch.Slice> slices(BatchHead head) {
        var slices = new ArrayList<Batch.Slice>(head.slices().size());
        int scored = 0;
        for (Slice slice : head.slices()) {
            scored += scores(slice) ? slice.tokenCount() : 0;
            Bounds.requireRange("scored tokens", scored, 0, MAX_SCORED);
            if (slice.parent() != 0) {
                closeMemory(slice.session());
                SequenceMemory parent = sequences.get(slice.parent());
                if (parent == null) {
                    throw new IllegalStateException("session " + slice.parent() + " is in the ledger, but not here");
                }
                sequences.put(slice.session(), parent.fork(slice.firstPosition()));
                log.fork(slice.parent(), slice.session(), slice.firstPosition());
            }
            SequenceMemory memory = sequences.computeIfAbsent(slice.session(), _ -> stage.openSequence());
            Batch.Wanted wanted = !slice.sample()
                    ? Batch.Wanted.NONE
                    : slice.drafted().isEmpty() && !scores(slice) ? Batch.Wanted.LAST : Batch.Wanted.ALL;
            var plain = new Batch.Slice(memory, slice.firstPosition(), slice.tokenCount(), wanted, picks(slice));
            Snapshots.dropOthers(plain, slice.snapshots());
            slices.add(Snapshots.taking(plain, slice.snapshots()));
        }
        return slices;
    }

    private boolean scores(Slice slice) {
        SequenceSampler sampling = samplings.get(slice.session());
        return sampling != null && sampling.scores(slice);
    }

    /** How many of the highest logits decide a slice's tokens, where the stage can pick them; else 0. */
    private int picks(Slice slice) {
        SequenceSampler sampling = samplings.get(slice.session());
        return sampling == null || sampling.scores(slice) ? 0 : stage.picks(sampling.deciding());
    }

    private void forgetWhatFailed(BatchHead head) {
        for (Slice slice : head.slices()) {
            if (ledger.length(slice.session()) == 0) {
                close(slice.session());
            }
        }
    }

    private Frame handedOn(
            Command.ExecuteTask task, BatchHead head, MemorySegment output, List<Integer> busyBefore, long begun) {
        int width = stage.outputWidth();
        ActivationType type = task.activations();
        ByteBuffer values = rows.encode(type, output, head.tokenCount());
        logAs(type);
        int rowBytes = type.sizeBytes(width);
        transcript.gave(head, values, rowBytes);
        int at = 0;
        for (Slice slice : head.slices()) {
            log.write(
                    slice.session(),
                    slice.firstPosition(),
                    slice.tokenCount(),
                    rowBytes,
                    values.duplicate().position(at));
            at += slice.tokenCount() * rowBytes;
        }
        List<Integer> busy = with(busyBefore, begun);
        if (head.stage() == head.lastStage()) {
            rows.giveBack(values);
            return new BatchFrame.TokensSampled(head.pipeline(), head.epoch(), head.number(), busy, List.of());
        }
        return new BatchFrame.Activation(head.next(), type, width, busy, values);
    }

    /** A new epoch may ask for another encoding. Rows in the former one cannot be replayed then. */
    private void logAs(ActivationType type) {
        if (type != loggedType) {
            sequences.keySet().forEach(log::drop);
            loggedType = type;
        }
    }

    private Frame sampled(
            BatchHead head, BatchLogits output, IntUnaryOperator order, List<Integer> busyBefore, long begun) {
        var tokens = new ArrayList<SessionToken>();
        var unknown = new ArrayList<Long>();
        var drafts = new ArrayList<DraftedTokens>();
        int width = stage.outputWidth();
        if (logits.length != width) {
            logits = new float[width];
        }
        for (int asked = 0; asked < head.slices().size(); asked++) {
            Slice slice = head.slices().get(asked);
            if (!slice.sample()) {
                continue;
            }
            int index = order.applyAsInt(asked);
            newcomers.remove(slice.session());
            SequenceSampler sampling = samplings.get(slice.session());
            List<Integer> drafted = slice.drafted();
            int position = slice.end() - drafted.size();
            boolean scores = scores(slice);
            if (sampling == null || !(scores ? sampling.hasToken(slice.end()) : sampling.knows(position))) {
                unknown.add(slice.session());
            } else if (scores) {
                for (int i = 0; i < slice.tokenCount(); i++) {
                    tokens.add(sampling.score(
                            slice.session(), output.whole(index, i, logits), slice.firstPosition() + 1 + i));
                }
            } else {
                for (int i = 0; i <= drafted.size(); i++) {
                    int row = i;
                    SessionToken token = sampling.sample(
                            slice.session(),
                            output.picks(index) == 0 ? null : output.top(index, row),
                            () -> output.whole(index, row, logits),
                            position + row);
                    tokens.add(token);
                    transcript.chose(token, sampling, output.bytes(index, row));
                    if (!slice.goesOnAfter(i, token.token())) {
                        break;
                    }
                }
                if (drafting != null) {
                    drafting.guess(slice, tokens.getLast(), drafts);
                }
            }
        }
        return unknown.isEmpty()
                ? new BatchFrame.TokensSampled(
                        head.pipeline(), head.epoch(), head.number(), with(busyBefore, begun), tokens, drafts)
                : failed(head, unknown, ErrorCode.NOT_FOUND, "it was not told how to sample");
    }

    private static List<Integer> with(List<Integer> busyBefore, long begunNanos) {
        var busy = new ArrayList<Integer>(busyBefore.size() + 1);
        busy.addAll(busyBefore);
        busy.add((int) Math.min(Integer.MAX_VALUE, (System.nanoTime() - begunNanos) / 1000));
        return busy;
    }

    private Frame failed(BatchHead head, List<Long> sessions, ErrorCode code, String why) {
        return new BatchFrame.StageFailed(
                head.pipeline(), head.epoch(), head.number(), sessions, code, "layers " + stage.range() + ": " + why);
    }

    /** What it sent of these slices before, for the stage that took over behind it; null as in {@link #run}. */
    @Nullable Frame replay(Command.ExecuteTask task, BatchHead head) {
        if (!ledger.take(head)) {
            return null;
        }
        logAs(task.activations());
        var gone = new ArrayList<Long>();
        for (Slice slice : head.slices()) {
            if (!log.holds(slice.session(), slice.firstPosition(), slice.tokenCount())) {
                gone.add(slice.session());
            }
        }
        if (!gone.isEmpty()) {
            return failed(head, gone, ErrorCode.NOT_FOUND, "what it sent is not kept any more");
        }
        int width = stage.outputWidth();
        ActivationType type = task.activations();
        ByteBuffer values = rows.take(head.tokenCount() * type.sizeBytes(width));
        for (Slice slice : head.slices()) {
            log.read(slice.session(), slice.firstPosition(), slice.tokenCount(), values);
        }
        return new BatchFrame.Activation(head.next(), type, width, List.of(), values.flip());
    }

    /** How a sequence's tokens will be chosen; on a last stage. */
    void open(BatchFrame.OpenSequence open) {
        if (!ledger.isOf(open.epoch())) {
            return;
        }
        if (samplings.size() >= MAX_SEQUENCES && !samplings.containsKey(open.session())) {
            throw new IllegalStateException("there are " + MAX_SEQUENCES + " sequences already");
        }
        transcript.resampled(open.session());
        early.undo(open.session());
        newcomers.add(open.session());
        samplings.put(
                open.session(),
                new SequenceSampler(
                        open,
                        open.sampling().needsVocabulary() ? tokenizer.get() : null,
                        stage.compiled().threads()));
        if (drafting != null) {
            drafting.open(open);
        }
    }

    void learn(BatchFrame.SequenceTokens tokens) {
        SequenceSampler sampling = samplings.get(tokens.session());
        if (sampling != null && ledger.isOf(tokens.epoch())) {
            transcript.resampled(tokens.session());
            sampling.learn(tokens, stage.contextLength());
        }
    }

    /** @return those that it held and has dropped */
    List<Long> release(BatchFrame.Release release) {
        List<Long> dropped = ledger.release(release);
        for (long session : release.sessions()) {
            if (ledger.length(session) == 0) {
                close(session);
            }
        }
        return dropped;
    }

    private void closeMemory(long session) {
        SequenceMemory memory = sequences.remove(session);
        if (memory != null) {
            early.undo(session);
            memory.close();
        }
    }

    private void close(long session) {
        closeMemory(session);
        samplings.remove(session);
        newcomers.remove(session);
        copies.forget(session);

        if (drafting != null) {
            drafting.close(session);
        }
        log.drop(session);
    }

    int sequences() {
        return sequences.size();
    }

    @Override
    public void close() {
        closed = true;
        stopTranscribing();
        embedding.close();
        waiting.clear();
        List.copyOf(sequences.keySet()).forEach(this::close);
        samplings.clear();
    }
}
