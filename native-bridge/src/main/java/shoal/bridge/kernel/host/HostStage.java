package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.PausedBatch;
import shoal.bridge.kernel.ProgramCut;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.Slot;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.Threads;
import shoal.codec.base.Bounds;

/** A program on the CPU: its cache, and the way of a batch through it. */
final class HostStage implements CompiledStage {
    private final StageProgram program;
    private final boolean needsWholeTexts;
    private final HostCache cache;
    private final HostInterpreter interpreter;
    private final SingleExperts singleExperts;
    private final ProgramCut cut;

    /** By layer, as paused batches have needed them. */
    private final Map<Integer, Entrance> entrances = new HashMap<>();

    /** Operations from this one on write no cache, so they run only for the tokens whose logits are wanted. */
    private final int firstReadOnly;

    private final int afterFinalStates;

    /** Null unless other machines help with this stage. */
    private volatile @Nullable GroupLeader leader;

    HostStage(StageProgram program, HostOperations operations, ComputePool pool) {
        this.program = program;
        cache = new HostCache(program.cache());
        interpreter = new HostInterpreter(program, cache, operations, pool, Offload.NONE);
        needsWholeTexts = program.needsWholeTexts();
        singleExperts = new SingleExperts(program.body(), operations);
        cut = new ProgramCut(program);
        afterFinalStates = cut.afterFinalStates();
        firstReadOnly = program.givesLogits() && !needsWholeTexts
                ? cut.afterLastCacheWrite()
                : program.body().size();
    }

    HostInterpreter interpreter() {
        return interpreter;
    }

    HostCache cache() {
        return cache;
    }

    void ledBy(@Nullable GroupLeader next) {
        leader = next;
    }

    @Nullable GroupLeader leader() {
        return leader;
    }

    @Override
    public SequenceMemory openSequence(int capacity) {
        return new HostSequence(cache, capacity);
    }

    @Override
    public float[] runExpert(int mixture, int expert, float[] inputs) {
        return singleExperts.run(mixture, expert, inputs);
    }

    @Override
    public int pagesInUse() {
        return cache.pool(CachePart.Pool.PAGES).used();
    }

    @Override
    public void close() {
        GroupLeader group = leader;
        if (group != null) {
            group.close();
        }
        cache.close();
    }

    @Override
    public synchronized void run(StageBatch batch) {
        check(batch);
        if (batch.tokenCount() == 0) {
            return;
        }
        GroupLeader group = leader;
        if (group == null) {
            runAlone(batch);
        } else {
            group.run(batch);
        }
    }

    void runAlone(StageBatch batch) {
        BatchRows rows = interpreter.start(batch);
        try {
            int narrowsAt = batch.finalStates() == null ? firstReadOnly : Math.max(firstReadOnly, afterFinalStates);
            if (narrowsAt < program.body().size() && rows.count() > Math.max(1, batch.logitRows().length)) {
                runWithFewerRows(batch, rows, narrowsAt);
            } else {
                interpreter.compute(program.body(), rows.count(), batch, rows);
                finish(batch, rows);
            }
        } finally {
            rows.release();
        }
    }

    private void runWithFewerRows(StageBatch batch, BatchRows rows, int at) {
        interpreter.compute(program.body().subList(0, at), rows.count(), batch, rows);
        giveFinalStates(batch, rows);
        int[] wanted = batch.logitRows();
        if (wanted.length == 0) {
            return;
        }
        StageBatch narrowed = interpreter.narrow(cut.liveAt(at), batch, rows);
        interpreter.compute(program.body().subList(at, program.body().size()), wanted.length, batch, rows);
        if (batch.finalStates() instanceof MemorySegment states) {
            interpreter.give(Objects.requireNonNull(program.finalStates()), wanted, states);
        }
        finish(narrowed, rows);
    }

    @Override
    public synchronized PausedBatch begin(StageBatch batch, int layers) {
        check(batch);
        Bounds.requireRange("tokens", batch.tokenCount(), 1, Integer.MAX_VALUE);
        Bounds.requireRange("layers", layers, 1, program.cache().layers());
        var begun = new Paused(batch, interpreter.start(batch));
        begun.compute(layers);
        return begun;
    }

    /** A paused batch gets no help from a group. */
    @Override
    public boolean pausesFreely() {
        return leader == null;
    }

    /** A layer's first operation, and what it and later ones need of the layers before. */
    private record Entrance(int operation, List<Slot> carried) {}

    private Entrance entrance(int layer) {
        return entrances.computeIfAbsent(
                layer,
                _ -> new Entrance(
                        cut.start(layer), layer < program.cache().layers() ? cut.carriedInto(layer) : List.of()));
    }

    /** Keeps what the next layer needs, while other batches use the stage's buffers. */
    private final class Paused implements PausedBatch {
        private final StageBatch batch;
        private final BatchRows rows;
        private final Map<Slot, float[]> carried = new HashMap<>();
        private int layers;
        private boolean isReleased;

        Paused(StageBatch batch, BatchRows rows) {
            this.rows = rows;
            this.batch = batch;
        }

        @Override
        public int layers() {
            return layers;
        }

        @Override
        public void goOn(int upTo) {
            synchronized (HostStage.this) {
                Bounds.requireRange("layers", upTo, layers + 1, program.cache().layers());
                for (StageBatch.Slice slice : batch.slices()) {
                    if (slice.sequence().length() < slice.firstPosition() + slice.tokenCount()) {
                        throw new IllegalStateException(
                                "a sequence was closed while its tokens waited for layer " + layers);
                    }
                }
                interpreter.ropes.forget();
                carried.forEach((slot, values) ->
                        System.arraycopy(values, 0, interpreter.slots.overwrite(slot, rows.count()), 0, values.length));
                compute(upTo);
            }
        }

        @Override
        public void abandon() {
            synchronized (HostStage.this) {
                if (!isReleased) {
                    isReleased = true;
                    rows.release();
                }
            }
        }

        private void compute(int upTo) {
            boolean goesOn = false;
            try {
                interpreter.compute(
                        program.body()
                                .subList(
                                        entrance(layers).operation(),
                                        entrance(upTo).operation()),
                        rows.count(),
                        batch,
                        rows);
                layers = upTo;
                carried.clear();
                if (upTo == program.cache().layers()) {
                    finish(batch, rows);
                } else {
                    for (Slot slot : entrance(upTo).carried()) {
                        carried.put(slot, Arrays.copyOf(interpreter.slots.read(slot), rows.count() * slot.width()));
                    }
                    goesOn = true;
                }
            } finally {
                if (!goesOn) {
                    abandon();
                }
            }
        }
    }

    private void check(StageBatch batch) {
        if (needsWholeTexts && batch.slices().stream().anyMatch(slice -> slice.firstPosition() != 0)) {
            throw new IllegalArgumentException(
                    "this model reads a text in one piece, so it cannot continue a sequence");
        }
        batch.check(
                program,
                mostPicks(),
                sequence ->
                        sequence instanceof HostSequence host && host.shape().equals(program.cache()));
    }

    private void giveFinalStates(StageBatch batch, BatchRows tokens) {
        if (batch.finalStates() instanceof MemorySegment states) {
            interpreter.give(Objects.requireNonNull(program.finalStates()), tokens.count(), states);
        }
    }

    private void finish(StageBatch batch, BatchRows tokens) {
        giveFinalStates(batch, tokens);
        int rows = batch.tokenCount();
        if (program.givesLogits()) {
            rows = batch.logitRows().length;
            if (rows == 0) {
                return;
            }
            interpreter.compute(program.head(), rows, batch, tokens);
        }
        interpreter.give(program.output(), rows, batch.output());
    }

    @Override
    public Threads threads() {
        return interpreter.pool::run;
    }
}
