package shoal.verticles.inferencestage;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.LongFunction;
import org.jspecify.annotations.Nullable;
import shoal.bridge.generate.Snapshots;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.model.Batch;
import shoal.bridge.model.Stage;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Slice;

/**
 * The next decode step of a stage that has the whole model, begun before the coordinator asks for it. Such a stage has chosen the next
 * tokens itself, so it computes while they are told. The coordinator still decides: any other step undoes this one (ADR 65). On the
 * computing thread alone.
 */
final class EagerDecodeStep {
    /** So many steps in a row must have been foreseen. A step with drafts is not, and those come in runs. */
    private static final int FORESEEN_BEFORE = 2;

    private final Stage stage;
    private final LongFunction<MemorySegment> outputs;
    private List<Token> next = List.of();
    private int foreseen;
    private @Nullable Begun begun;

    private record Token(long session, SequenceMemory memory, int position, int id) {}

    /** A step of which some layers are computed. */
    static final class Begun {
        private final List<Token> tokens;
        private final Batch batch;
        private final MemorySegment output;

        /** Those whose snapshot is there only for undoing. */
        private final List<Token> saved = new ArrayList<>();

        private Stage.@Nullable Waiting waiting;
        private long spentNanos;

        private Begun(List<Token> tokens, Batch batch, MemorySegment output) {
            this.tokens = tokens;
            this.batch = batch;
            this.output = output;
        }

        Batch batch() {
            return batch;
        }

        MemorySegment output() {
            return output;
        }

        long spentNanos() {
            return spentNanos;
        }
    }

    /** @param outputs gives room for so many bytes of logits, until the next step */
    EagerDecodeStep(Stage stage, LongFunction<MemorySegment> outputs) {
        this.stage = stage;
        this.outputs = outputs;
    }

    /** Foresees the step after one that has chosen these tokens. */
    void follow(BatchHead head, Batch batch, List<Frame.SampledToken> chosen) {
        next = List.of();
        if (!stage.isFirst()
                || batch.pictures() != null
                || chosen.size() != head.slices().size()) {
            return;
        }
        var tokens = new ArrayList<Token>(chosen.size());
        for (int i = 0; i < chosen.size(); i++) {
            Slice slice = head.slices().get(i);
            if (chosen.get(i).position() != slice.end() || slice.end() >= stage.contextLength()) {
                return;
            }
            tokens.add(new Token(
                    slice.session(),
                    batch.slices().get(i).sequence(),
                    slice.end(),
                    chosen.get(i).token()));
        }
        next = tokens;
    }

    /** Computes one more layer, but never the last one: the logits take long, and nothing could stop them. Returns whether it did. */
    boolean advance() {
        int done = begun != null && begun.waiting != null ? begun.waiting.layers() : 0;
        if (done + 1 >= stage.range().count() || (begun == null && !mayBegin())) {
            return false;
        }
        long since = System.nanoTime();
        try {
            Begun step = begun == null ? prepare() : begun;
            computeUpTo(step, done + 1);
            step.spentNanos += System.nanoTime() - since;
            return true;
        } catch (RuntimeException | Error failure) {
            undo(); // The coordinator's own step will meet it again, and report it.
            return false;
        }
    }

    /** A recurrent state would have to be copied in each step, which costs what beginning early gains. */
    private boolean mayBegin() {
        return !next.isEmpty()
                && foreseen >= FORESEEN_BEFORE
                && stage.compiled().pausesFreely()
                && next.getFirst().memory().shape().blockBytes(CachePart.Pool.STATES) == 0;
    }

    private Begun prepare() {
        var slices = new ArrayList<Batch.Slice>(next.size());
        int[] ids = new int[next.size()];
        for (Token token : next) {
            ids[slices.size()] = token.id();
            slices.add(new Batch.Slice(token.memory(), token.position(), 1, Batch.Wanted.LAST));
        }
        var batch = new Batch(slices, new Batch.Input.Tokens(ids));
        var step = new Begun(next, batch, outputs.apply(stage.outputBytes(batch)));
        begun = step;
        for (Token token : next) {
            if (Arrays.binarySearch(token.memory().snapshots(), token.position()) < 0) {
                token.memory().snapshot();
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
    @Nullable Begun claim(BatchHead head, int[] ids) {
        boolean isForeseen = isNext(head, ids);
        foreseen = isForeseen ? foreseen + 1 : 0;
        Begun step = isForeseen ? begun : null;
        begun = isForeseen ? null : begun;
        undo();
        return step;
    }

    private boolean isNext(BatchHead head, int[] ids) {
        boolean isSame = head.slices().size() == next.size() && ids.length == next.size();
        for (int i = 0; isSame && i < ids.length; i++) {
            Slice slice = head.slices().get(i);
            Token token = next.get(i);
            isSame = slice.session() == token.session()
                    && slice.firstPosition() == token.position()
                    && ids[i] == token.id()
                    && slice.sample()
                    && slice.parent() == 0
                    && !slice.copied();
        }
        return isSame;
    }

    /** Computes the rest of a claimed step, and leaves the snapshots that its slices list. */
    void finish(Begun step, BatchHead head) {
        computeUpTo(step, stage.range().count());
        for (int i = 0; i < step.tokens.size(); i++) {
            SequenceMemory memory = step.tokens.get(i).memory();
            List<Integer> listed = head.slices().get(i).snapshots();
            if (listed.contains(memory.length())) {
                memory.snapshot();
            }
            Snapshots.dropUnlisted(memory, listed);
        }
    }

    /** Leaves the sequences as the last step has left them. Call it before anything else changes or forks one. */
    void undo() {
        Begun step = begun;
        begun = null;
        next = List.of();
        if (step != null) {
            if (step.waiting != null) {
                step.waiting.abandon();
            }
            step.tokens.forEach(token -> token.memory().truncate(token.position()));
            step.saved.forEach(token -> token.memory().dropSnapshot(token.position()));
        }
    }
}
