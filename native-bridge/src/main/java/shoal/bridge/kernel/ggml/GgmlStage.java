package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheLostException;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.PausedBatch;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageNeeds;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.TopLogits;
import shoal.bridge.kernel.device.DeviceException;

/**
 * A program on a device of ggml. If the device runs out of memory, the stage moves to the CPU with its cache. If the device fails, it
 * moves without: the sequences then throw until they are computed again from their start.
 */
public final class GgmlStage implements CompiledStage {
    private static final System.Logger LOG = System.getLogger(GgmlStage.class.getName());

    /** The swaps of one graph. It holds their pages of one layer in F32. */
    private static final int MOST_SWAPS = 64;

    /** An export holds up the batches for no longer than so many bytes take. */
    private static final int COPY_BYTES = 1 << 20;

    final StageProgram program;
    final GgmlKernels kernels;
    final PassShapes shapes;
    final StateWindows windows;
    private final StageNeeds needs;
    private final Passes passes;
    private final boolean wholeTexts;
    private final Map<CachePart.Pool, Blocks> blocks = new EnumMap<>(CachePart.Pool.class);
    private final Optional<HostRows> ahead;

    private final long mostPositions;
    private final int mostPicks;
    private volatile @Nullable StageBuffers buffers;
    private @Nullable RunningBatch latest;
    private volatile int losses;
    private int lossesTold;
    private boolean closed;

    /**
     * @param nodes of the last graph
     * @param splits how many parts of it the device and the CPU computed in turn
     * @param graphs that were built so far
     * @param mappedBytes of weights that the device reads in the file
     */
    public record Counts(int nodes, int splits, int graphs, long mappedBytes) {}

    GgmlStage(GgmlKernels kernels, StageProgram program, StageNeeds needs) {
        this.needs = needs;
        this.kernels = kernels;
        this.program = program;
        passes = new Passes(program, kernels.launchFlops());
        shapes = new PassShapes(program);
        for (CachePart.Pool pool : CachePart.Pool.values()) {
            blocks.put(pool, new Blocks(this, pool));
        }
        windows = new StateWindows(blocks(CachePart.Pool.STATES));
        // On the CPU back end, the rows are in the host's memory anyway.
        mostPicks = program.givesLogits() && kernels.call((device, host) -> device != host) ? TopLogits.MOST : 0;
        wholeTexts = program.needsWholeTexts();
        try {
            ahead = use(place -> {
                place.load();
                return place.ahead();
            });
            mostPositions = use(StageBuffers::mostPositions);
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
    }

    private <T> T use(Function<StageBuffers, T> work) {
        return use(work, null);
    }

    /**
     * Runs work where ggml may be called, and again on the CPU if the device cannot finish it.
     *
     * @param giveUp as in {@link GgmlKernels#call}
     */
    private <T> T use(Function<StageBuffers, T> work, @Nullable Runnable giveUp) {
        return kernels.call(
                (main, host) -> {
                    if (closed) {
                        throw new IllegalStateException("the stage is closed");
                    }
                    if (buffers == null || buffers.host != host) {
                        // A failed driver may hold locks, so nothing of it is freed.
                        losses += buffers == null ? 0 : 1;
                        buffers = new StageBuffers(program, needs, main, host, kernels.leavesExperts());
                    }
                    StageBuffers place = buffers;
                    for (boolean again = false; ; again = true) {
                        try {
                            grow(place);
                            return work.apply(place);
                        } catch (DeviceException failure) {
                            if (failure.lost() || place.main() == host) {
                                throw failure;
                            }
                            if (again || !place.evictIdle()) {
                                retreat(place, failure, "Close other programs that use it, and load the model again.");
                            }
                        }
                    }
                },
                giveUp);
    }

    /** A step of a batch. An expendable thread takes it itself, which saves two changes of thread. */
    private void step(RunningBatch running, Consumer<StageBuffers> work) {
        use(
                place -> {
                    if (losses == running.losses) {
                        work.accept(place);
                    }
                    return true;
                },
                () -> {
                    endWrites(running.batch);
                    buffers = null;
                    lossesTold = ++losses;
                });
    }

    void grow(StageBuffers place) {
        place.grow(pool -> blocks(pool).slots());
    }

    Blocks blocks(CachePart.Pool pool) {
        return Objects.requireNonNull(blocks.get(pool));
    }

    /** How often the whole cache was lost. */
    int losses() {
        return losses;
    }

    @Override
    public SequenceMemory openSequence(int capacity) {
        return new GgmlSequence(this, capacity);
    }

    @Override
    public int pagesInUse() {
        synchronized (kernels) {
            return blocks(CachePart.Pool.PAGES).used();
        }
    }

    @Override
    public int mostPicks() {
        return mostPicks;
    }

    @Override
    public boolean queues() {
        return buffers instanceof StageBuffers place && place.isAlone();
    }

    @Override
    public boolean callsDriver() {
        return true;
    }

    @Override
    public boolean exportsBesideBatches() {
        return true;
    }

    @Override
    public String placement() {
        return buffers instanceof StageBuffers place ? place.placement() : "";
    }

    @Override
    public boolean isDisplaced() {
        return buffers instanceof StageBuffers place && place.isDisplaced();
    }

    @Override
    public long mostPositions() {
        return mostPositions;
    }

    public Counts counts() {
        return use(StageBuffers::counts);
    }

    @Override
    public void run(StageBatch batch) {
        synchronized (kernels) {
            if (buffers instanceof StageBuffers place) {
                place.logits.expire();
            }
            RunningBatch running = begin(batch);
            launch(running);
            if (!finish(running)) {
                requireIntact(batch); // It throws, unless all sequences begin with this batch.
                run(batch);
            }
        }
    }

    @Override
    public PausedBatch queue(StageBatch batch) {
        synchronized (kernels) {
            var queued = new Queued(begin(batch), latest);
            try {
                step(queued.running, queued.running::prepare);
            } catch (RuntimeException failure) {
                queued.abandon();
                throw failure;
            }
            return queued;
        }
    }

    private final class Queued implements PausedBatch {
        private final RunningBatch running;

        /** The last batch that was launched, while this one is not. */
        private @Nullable RunningBatch before;

        private boolean holdsPages = true;
        private int layers;

        Queued(RunningBatch running, @Nullable RunningBatch before) {
            this.running = running;
            this.before = before;
        }

        @Override
        public int layers() {
            return layers;
        }

        @Override
        public boolean isOvertaken() {
            synchronized (kernels) {
                return latest != (holdsPages ? before : running);
            }
        }

        @Override
        public void start() {
            synchronized (kernels) {
                if (isOvertaken()) {
                    throw new IllegalStateException("another batch has run since this one was queued");
                }
                if (holdsPages) {
                    holdsPages = false;
                    before = null;
                    launch(running);
                }
            }
        }

        @Override
        public void goOn(int wanted) {
            synchronized (kernels) {
                start();
                if (!finish(running)) {
                    throw lostCache();
                }
                layers = wanted;
            }
        }

        @Override
        public void abandon() {
            if (holdsPages) {
                holdsPages = false;
                endWrites(running.batch);
            }
        }
    }

    @Override
    public void readLogits(int row, MemorySegment to) {
        synchronized (kernels) {
            RunningBatch running = Objects.requireNonNull(latest);
            MemorySegment shared = unconfined(to);
            step(running, place -> place.logits.read(row, shared));
            if (losses != running.losses) {
                throw lostCache();
            }
        }
    }

    private CacheLostException lostCache() {
        var lost = new CacheLostException(lossesTold < losses);
        lossesTold = losses;
        return lost;
    }

    private void requireIntact(StageBatch batch) {
        for (StageBatch.Slice slice : batch.slices()) {
            if (!((GgmlSequence) slice.sequence()).keeps(slice.firstPosition())) {
                throw lostCache();
            }
        }
    }

    /** Takes the batch's pages, and cuts it into passes. */
    private RunningBatch begin(StageBatch batch) {
        batch.check(
                program,
                mostPicks,
                sequence -> sequence instanceof GgmlSequence ours && ours.stage == this && !ours.isClosed());
        long inputBytes =
                (long) Float.BYTES * batch.tokenCount() * program.input().width();
        if (batch.input() instanceof MemorySegment input
                && !PassResults.isFinite(input.asSlice(0, inputBytes), Float.BYTES)) {
            throw new NoNumberException("an input is not a number");
        }
        requireIntact(batch);
        var shared = new StageBatch(
                batch.slices(),
                batch.tokenIds(),
                batch.input() == null ? null : unconfined(batch.input()),
                batch.logitRows(),
                batch.picks(),
                unconfined(batch.output()),
                batch.pictures() == null ? null : unconfined(batch.pictures()),
                batch.finalStates() == null ? null : unconfined(batch.finalStates()));
        int before = losses;
        StageBuffers planned = buffers;
        boolean listsCells = planned != null && planned.listsCells();
        try {
            List<Pass.Token> tokens = Pass.begin(shared, passes.isSparse());
            if (!listsCells) {
                gather(CachePart.Pool.PAGES, tokens);
                gather(CachePart.Pool.WINDOW, tokens);
            }
            return new RunningBatch(
                    this,
                    shared,
                    before,
                    passes.of(
                            shared,
                            tokens,
                            token -> wholeTexts
                                    || (ahead.isPresent() && ahead.get().integer(shared, token.row(), 0) > 0),
                            planned == null ? Passes.USUAL_TOKENS : planned.passTokens(),
                            listsCells));
        } catch (RuntimeException failure) {
            endWrites(batch);
            throw failure;
        }
    }

    /** Returns while the device computes the last pass. Whatever takes the batch's pages later waits behind it in the device's queue. */
    private void launch(RunningBatch running) {
        latest = running;
        try {
            step(running, running::launch);
        } finally {
            endWrites(running.batch);
        }
    }

    private static void endWrites(StageBatch batch) {
        batch.slices().forEach(slice -> ((GgmlSequence) slice.sequence()).endWrite());
    }

    /** Waits for a batch's results. Returns false if the cache was lost meanwhile. */
    private boolean finish(RunningBatch running) {
        step(running, running::collect);
        if (losses == running.losses && !running.isFinite()) {
            giveUpCache();
        }
        return losses == running.losses;
    }

    /** Brings the pages of these tokens together, if that is due. */
    private void gather(CachePart.Pool pool, List<Pass.Token> tokens) {
        PageLayout layout = blocks(pool).layout;
        List<PageLayout.Swap> swaps = layout.begin(Pass.pages(tokens, pool), tokens.size());
        for (int first = 0; first < swaps.size(); first += MOST_SWAPS) {
            List<PageLayout.Swap> some = swaps.subList(first, Math.min(swaps.size(), first + MOST_SWAPS));
            if (!use(place -> place.swap(pool, some))) {
                return;
            }
            some.forEach(layout::swapped);
        }
    }

    /** A NaN in the cache would reach every later sequence. A sum may have overflowed, or the device is at fault, so wider sums and then the CPU try next. */
    private void giveUpCache() {
        losses++;
        perform(place -> {
            place.clearCache();
            if (place.main() == place.host) {
                throw new NoNumberException("a result is not a number");
            }
            String what = place.main().device.id() + " has computed no finite numbers";
            if (place.widenSums()) {
                LOG.log(System.Logger.Level.INFO, what + ", so it adds this model's products in F32 from now on");
            } else {
                retreat(place, new DeviceException(what), "If the model works there, update the driver and ggml.");
            }
        });
    }

    private void retreat(StageBuffers from, DeviceException why, String remedy) {
        LOG.log(System.Logger.Level.WARNING, why.getMessage() + ", so its layers move to the CPU. " + remedy);
        kernels.noteFailure(why);
        from.banish();
    }

    /** Lets ggml's thread use memory of the caller, who waits for it. */
    static MemorySegment unconfined(MemorySegment memory) {
        return memory.isNative() ? MemorySegment.ofAddress(memory.address()).reinterpret(memory.byteSize()) : memory;
    }

    private void perform(Consumer<StageBuffers> work) {
        use(place -> {
            work.accept(place);
            return true;
        });
    }

    void copyBlock(CachePart.Pool pool, int from, int to) {
        PageLayout layout = blocks(pool).layout;
        perform(place -> place.copyBlock(pool, layout.slotOf(from), layout.slotOf(to)));
    }

    /** Converts on the caller's thread, and takes the device for a few blocks at a time. @param length as in {@link BlockLayout#convert} */
    void copyBlocks(int part, List<Integer> numbers, int length, MemorySegment host, boolean inwards) {
        CachePart kind = program.cache().part(part);
        int bytes = Math.toIntExact(kind.blockBytes(program.cache().type()));
        int together = Math.clamp(COPY_BYTES / bytes, 1, Math.max(1, numbers.size()));
        var layout = new BlockLayout(new byte[bytes], new byte[bytes], inwards);
        MemorySegment before = MemorySegment.ofArray(inwards ? layout.common() : layout.ggml());
        MemorySegment after = MemorySegment.ofArray(inwards ? layout.ggml() : layout.common());
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment raw = unconfined(arena.allocate((long) together * bytes));
            for (int first = 0; first < numbers.size(); first += together) {
                List<Integer> some = numbers.subList(first, Math.min(numbers.size(), first + together));
                MemorySegment common = host.asSlice((long) first * bytes);
                if (!inwards) {
                    copyRaw(part, some, raw, false);
                }
                for (long at = 0; at < (long) some.size() * bytes; at += bytes) {
                    MemorySegment.copy(inwards ? common : raw, at, before, 0, bytes);
                    layout.convert(program, part, length);
                    MemorySegment.copy(after, 0, inwards ? raw : common, at, bytes);
                }
                if (inwards) {
                    copyRaw(part, some, raw, true);
                }
            }
        }
    }

    private void copyRaw(int part, List<Integer> numbers, MemorySegment raw, boolean inwards) {
        CachePart kind = program.cache().part(part);
        long bytes = kind.blockBytes(program.cache().type());
        PageLayout layout = blocks(kind.pool()).layout;
        perform(place -> {
            for (int i = 0; i < numbers.size(); i++) {
                place.cache(part).copy(layout.slotOf(numbers.get(i)), raw.asSlice(i * bytes, bytes), inwards);
            }
        });
    }

    @Override
    public void close() {
        synchronized (kernels) {
            StageBuffers place = buffers;
            buffers = null;
            closed = true;
            if (place != null) {
                kernels.release(place.host, place::close);
            }
        }
    }
}
