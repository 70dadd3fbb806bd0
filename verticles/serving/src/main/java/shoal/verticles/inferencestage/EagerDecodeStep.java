package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.SequencedMap;
import java.util.function.IntFunction;
import java.util.function.LongFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.Slice;
import shoal.engine.generate.Snapshots;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;

/**
 * The next decode step of a stage that has the whole model, begun before the coordinator asks for it. Such a stage has chosen the next
 * tokens itself, so it computes while they are told. The coordinator still decides: any other step undoes this one (ADR 65).
 *
 * <p>A CPU goes layer by layer, and can stop after each. A device takes the whole step, so a wrong guess costs more there, and a step
 * that only lacks some answers still counts as foreseen. On the computing thread alone.
 */
final class EagerDecodeStep {
    /** So many steps in a row must have been foreseen on a CPU. A step with drafts is not, and those come in runs. */
    private static final int FORESEEN_BEFORE = 2;

    /** A wasted step costs a device about what so many right guesses gain. */
    private static final int COST_OF_A_MISS = 4;

    private static final int MOST_CREDIT = 3 * COST_OF_A_MISS;

    private final Stage stage;
    private final LongFunction<MemorySegment> outputs;
    private final UnaryOperator<Batch> observing;
    private final SequencedMap<Long, Token> next = new LinkedHashMap<>();
    private int[] ids = new int[0];
    private int foreseen;
    private int credit = MOST_CREDIT;
    private boolean hasMissed;
    private @Nullable Begun begun;

    /** @param index of its slice in the step */
    private record Token(int index, SequenceMemory memory, int position, int picks) {}

    /** A step that is under way. */
    static final class Begun {
        private final Batch batch;
        private final MemorySegment output;
        private final boolean isQueued;

        /** Those whose snapshot is there only for undoing. */
        private final List<Token> saved = new ArrayList<>();

        private int[] order = new int[0];
        private Stage.@Nullable Waiting waiting;
        private boolean isStarted;
        private long spentNanos;
        private long startedNanos = System.nanoTime();

        private Begun(Batch batch, MemorySegment output, boolean isQueued) {
            this.batch = batch;
            this.output = output;
            this.isQueued = isQueued;
        }

        Batch batch() {
            return batch;
        }

        MemorySegment output() {
            return output;
        }

        /** The slice of {@link #batch} for one that the coordinator has asked for. */
        int sliceFor(int asked) {
            return order[asked];
        }

        private Batch.Slice slice(int asked) {
            return batch.slices().get(order[asked]);
        }

        long spentNanos() {
            return isQueued ? System.nanoTime() - startedNanos : spentNanos;
        }
    }

    /**
     * @param outputs gives room for so many bytes of logits, until the next step
     * @param observing adds what else the caller wants of each step
     */
    EagerDecodeStep(Stage stage, LongFunction<MemorySegment> outputs, UnaryOperator<Batch> observing) {
        this.observing = observing;
        this.stage = stage;
        this.outputs = outputs;
    }

    /** Foresees the step after this one, but for its tokens. @param slices those of the head, as the stage runs them */
    private void foresee(BatchHead head, IntFunction<Batch.Slice> slices) {
        next.clear();
        ids = new int[head.slices().size()];
        for (int i = 0; stage.isFirst() && i < ids.length; i++) {
            Slice slice = head.slices().get(i);
            // A draft block's guesses are likely to be verified in the next step.
            if (slice.end() >= stage.contextLength() || slice.guesses() > 0) {
                next.clear();
                return;
            }
            Batch.Slice run = slices.apply(i);
            next.put(slice.session(), new Token(i, run.sequence(), slice.end(), run.picks()));
        }
    }

    /** A step has chosen these tokens. @param slices as in {@link #foresee} */
    void follow(BatchHead head, IntFunction<Batch.Slice> slices, List<SessionToken> chosen) {
        if (begun == null) {
            foresee(head, slices);
        }
        // A prompt may be asked for one token, and a device's step cannot be stopped.
        boolean isPlain = chosen.size() == ids.length
                && (head.tokenCount() == ids.length || !stage.compiled().queues());
        for (int i = 0; isPlain && i < ids.length; i++) {
            isPlain = chosen.get(i).position() == head.slices().get(i).end();
            ids[i] = chosen.get(i).token();
        }
        if (!isPlain) {
            undo();
        }
    }

    /** The coordinator is about to ask for something else as well. */
    void expectOther() {
        if (begun == null || isPrepared()) {
            undo();
        }
    }

    boolean isPrepared() {
        return begun != null && begun.isQueued && !begun.isStarted;
    }

    /** Hands the whole step to a device, if the stage has one that computes by itself. */
    void start() {
        queue();
        try {
            if (isPrepared() && begun instanceof Begun step && step.waiting != null) {
                step.isStarted = true;
                step.waiting.start();
                step.startedNanos = System.nanoTime();
            }
        } catch (RuntimeException failure) {
            undo(); // The coordinator's own step will meet it again, and report it.
        }
    }

    private void queue() {
        if (!next.isEmpty()
                && begun == null
                && !hasMissed
                && credit >= 0
                && stage.compiled().queues()) {
            try {
                Begun step = prepare(true);
                step.waiting = stage.queue(step.batch, step.output);
            } catch (RuntimeException failure) {
                undo();
            }
        }
    }

    /** Computes one more layer, but never the last one: the logits take long, and nothing could stop them. Returns whether it did. */
    boolean advance() {
        int done = begun != null && begun.waiting != null ? begun.waiting.layers() : 0;
        if (done + 1 >= stage.range().count() || (begun == null ? !mayBegin() : begun.isQueued)) {
            return false;
        }
        long since = System.nanoTime();
        try {
            Begun step = begun == null ? prepare(false) : begun;
            computeUpTo(step, done + 1);
            step.spentNanos += System.nanoTime() - since;
            return true;
        } catch (RuntimeException | Error failure) {
            undo();
            return false;
        }
    }

    /** A CPU would have to copy a recurrent state in each step, which costs what beginning early gains. */
    private boolean mayBegin() {
        return !next.isEmpty()
                && foreseen >= FORESEEN_BEFORE
                && stage.compiled().pausesFreely()
                && next.firstEntry().getValue().memory().shape().blockBytes(CachePart.Pool.STATES) == 0;
    }

    private Begun prepare(boolean isQueued) {
        var slices = new ArrayList<Batch.Slice>(next.size());
        for (Token token : next.values()) {
            slices.add(new Batch.Slice(token.memory(), token.position(), 1, Batch.Wanted.LAST, token.picks()));
        }
        Batch batch = observing.apply(new Batch(slices, new Batch.Input.Tokens(ids)));
        var step = new Begun(batch, outputs.apply(stage.outputBytes(batch)), isQueued);
        begun = step;
        for (Token token : next.values()) {
            SequenceMemory memory = token.memory();
            if (memory.shape().needsSnapshots() && Arrays.binarySearch(memory.snapshots(), token.position()) < 0) {
                memory.snapshot();
                step.saved.add(token);
            }
        }
        return step;
    }

    private void computeUpTo(Begun step, int layers) {
        if (step.waiting == null) {
            step.waiting = stage.begin(step.batch, step.output, layers);
        } else {
            step.waiting.goOn(layers);
        }
    }

    /** The coordinator asks for a step. Returns what is begun of it, or null after undoing what was begun of another. */
    @Nullable Begun claim(BatchHead head, int[] asked) {
        int[] order = new int[head.slices().size()];
        int known = 0;
        boolean isPart = asked.length == order.length;
        boolean isSame = order.length == next.size();
        for (int i = 0; i < order.length; i++) {
            Slice slice = head.slices().get(i);
            Token token = next.get(slice.session());
            known += token == null ? 0 : 1;
            order[i] = token == null ? -1 : token.index();
            isSame &= order[i] == i;
            isPart = isPart && token != null && isNext(slice, asked[i], token);
        }
        foreseen = isPart && isSame ? foreseen + 1 : 0;
        if (known > 0) { // Else all its answers have ended, and the device has had nothing better to do.
            hasMissed = !isPart;
            credit = Math.clamp(credit + (isPart ? 1 : -COST_OF_A_MISS), -MOST_CREDIT, MOST_CREDIT);
        }
        Begun step = begun;
        if (step == null || !isPart || (step.isQueued ? isOvertaken(step) : !isSame)) {
            undo();
            return null;
        }
        step.order = order;
        head.slices().forEach(slice -> next.remove(slice.session()));
        next.values().forEach(token -> undo(step, token));
        next.clear();
        begun = null;
        return step;
    }

    private static boolean isOvertaken(Begun step) {
        return step.waiting == null || !step.isStarted || step.waiting.isOvertaken();
    }

    private boolean isNext(Slice slice, int id, Token token) {
        return slice.firstPosition() == token.position()
                && id == ids[token.index()]
                && slice.sample()
                && slice.parent() == 0
                && !slice.copied();
    }

    /**
     * Computes the rest of a claimed step, and leaves the snapshots that its slices list. While a device is at work, the host prepares the
     * step after it, so the caller must go on with {@link #follow} or {@link #undo}.
     *
     * @param goesOn whether that step is likely to be the same again
     */
    void finish(Begun step, BatchHead head, boolean goesOn) {
        if (step.isQueued) {
            keepSnapshots(step, head);
            if (goesOn) {
                foresee(head, step::slice);
                queue();
            }
        }
        computeUpTo(step, stage.range().count());
        if (!step.isQueued) {
            keepSnapshots(step, head);
        }
    }

    private static void keepSnapshots(Begun step, BatchHead head) {
        for (int i = 0; i < head.slices().size(); i++) {
            SequenceMemory memory = step.slice(i).sequence();
            List<Integer> listed = head.slices().get(i).snapshots();
            if (memory.shape().needsSnapshots()) {
                if (listed.contains(memory.length())) {
                    memory.snapshot();
                }
                Snapshots.dropUnlisted(memory, listed);
            }
        }
    }

    /** Call it before a sequence is forked at a position that the coordinator has asked for. A device's step can go on meanwhile. */
    void beforeFork() {
        if (begun != null && !begun.isQueued) {
            undo();
        }
    }

    /** Leaves one sequence as the last step has left it. Call it before anything else changes or closes it. */
    void undo(long session) {
        if (begun == null || !begun.isQueued) {
            undo();
        } else if (next.remove(session) instanceof Token token) {
            undo(begun, token);
        }
    }

    /** The same for all sequences. */
    void undo() {
        Begun step = begun;
        begun = null;
        if (step != null) {
            if (step.waiting != null) {
                step.waiting.abandon();
            }
            next.values().forEach(token -> undo(step, token));
        }
        next.clear();
    }

    private static void undo(Begun step, Token token) {
        token.memory().truncate(token.position());
        if (step.saved.contains(token)) {
            token.memory().dropSnapshot(token.position());
        }
    }
}
