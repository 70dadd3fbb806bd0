package shoal.bridge.kernel.ggml;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheLostException;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.DryRun;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.StageNeeds;
import shoal.bridge.kernel.StageProgram;
import shoal.bridge.kernel.device.DeviceException;

/**
 * A program on a device of ggml. If the device runs out of memory, the stage moves to the CPU with its cache. If the device fails, it
 * moves without: the sequences then throw until they are computed again from their start.
 */
public final class GgmlStage implements CompiledStage {
    private static final System.Logger LOG = System.getLogger(GgmlStage.class.getName());

    /** The swaps of one graph. It holds their pages of one layer in F32. */
    private static final int MOST_SWAPS = 64;

    final StageProgram program;
    private final StageNeeds needs;
    private final GgmlKernels kernels;
    private final Passes passes;
    private final boolean wholeTexts;
    private final Map<CachePart.Pool, Blocks> blocks = new EnumMap<>(CachePart.Pool.class);
    private final Optional<HostRows> ahead;

    private final long mostPositions;
    private volatile @Nullable StageBuffers buffers;
    private int losses;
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
        wholeTexts = program.needsWholeTexts();
        try {
            ahead = use(place -> Optional.ofNullable(place.load().ahead()));
            mostPositions = use(StageBuffers::mostPositions);
        } catch (RuntimeException failure) {
            close();
            throw failure;
        }
    }

    /** Runs work on ggml's thread, and again on the CPU if the device cannot finish it. */
    private synchronized <T> T use(Function<StageBuffers, T> work) {
        if (closed) {
            throw new IllegalStateException("the stage is closed");
        }
        return kernels.call((main, host) -> {
            if (buffers == null || buffers.host != host) {
                // A failed driver may hold locks, so nothing of it is freed.
                losses += buffers == null ? 0 : 1;
                buffers = new StageBuffers(program, needs, main, host, kernels.leavesExperts());
            }
            StageBuffers place = buffers;
            for (boolean again = false; ; again = true) {
                try {
                    place.grow(pool -> blocks(pool).slots());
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
        });
    }

    Blocks blocks(CachePart.Pool pool) {
        return blocks.computeIfAbsent(pool, _ -> new Blocks(this, pool));
    }

    /** How often the whole cache was lost. */
    synchronized int losses() {
        return losses;
    }

    @Override
    public synchronized SequenceMemory openSequence(int capacity) {
        return new GgmlSequence(this, capacity);
    }

    @Override
    public synchronized int pagesInUse() {
        return blocks(CachePart.Pool.PAGES).used();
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
    public synchronized void run(StageBatch batch) {
        batch.check(
                program,
                0,
                sequence -> sequence instanceof GgmlSequence ours && ours.stage == this && !ours.isClosed());
        if (batch.input() instanceof MemorySegment input
                && !isFinite(
                        input.asSlice(
                                0,
                                (long) Float.BYTES
                                        * batch.tokenCount()
                                        * program.input().width()),
                        Float.BYTES)) {
            throw new NoNumberException("an input is not a number");
        }
        requireIntact(batch);
        int before = losses;
        try {
            compute(batch);
        } finally {
            batch.slices().forEach(slice -> ((GgmlSequence) slice.sequence()).endWrite());
        }
        if (losses != before) {
            requireIntact(batch); // It throws, unless all sequences begin with this batch.
            run(batch);
        }
    }

    private void requireIntact(StageBatch batch) {
        for (StageBatch.Slice slice : batch.slices()) {
            if (!((GgmlSequence) slice.sequence()).keeps(slice.firstPosition())) {
                var lost = new CacheLostException(lossesTold < losses);
                lossesTold = losses;
                throw lost;
            }
        }
    }

    private void compute(StageBatch batch) {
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
        long rowBytes = (long) Float.BYTES * program.output().width();
        long written = 0;
        boolean working = !DryRun.isUnderWay();
        List<Pass.Token> tokens = Pass.begin(shared, passes.isSparse());
        gather(CachePart.Pool.PAGES, tokens);
        gather(CachePart.Pool.WINDOW, tokens);
        for (Pass pass : passes.of(
                shared,
                tokens,
                token -> wholeTexts || (ahead.isPresent() && ahead.get().integer(shared, token.row(), 0) > 0),
                buffers instanceof StageBuffers planned ? planned.passTokens() : Passes.USUAL_TOKENS)) {
            MemorySegment output = shared.output().asSlice(written);
            perform(place -> {
                if (losses == before) {
                    place.advance(working && pass.tokens().getFirst().row() == 0);
                    place.graph(pass.shape()).run(pass, output);
                }
            });
            written += rowBytes * pass.wanted().size();
        }
        // One infinite value in a row makes all logits NaN, but in a later stage it would be too late for wider sums.
        if (losses == before
                && !isFinite(batch.output().asSlice(0, written), program.givesLogits() ? rowBytes : Float.BYTES)) {
            giveUpCache();
        }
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

    private static boolean isFinite(MemorySegment values, long stride) {
        for (long at = 0; at < values.byteSize(); at += stride) {
            if (!Float.isFinite(values.get(ValueLayout.JAVA_FLOAT_UNALIGNED, at))) {
                return false;
            }
        }
        return true;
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
        perform(place -> IntStream.range(0, program.cache().parts().size())
                .filter(part -> program.cache().part(part).pool() == pool)
                .mapToObj(place::cache)
                .forEach(part -> part.copyTo(from, part, to, 1)));
    }

    void copyBlocks(int part, List<Integer> numbers, MemorySegment host, boolean inwards) {
        long bytes = program.cache().part(part).blockBytes(program.cache().type());
        MemorySegment all = unconfined(host);
        perform(place -> {
            try (Arena arena = Arena.ofConfined()) {
                MemorySegment block = arena.allocate(bytes);
                for (int i = 0; i < numbers.size(); i++) {
                    var layout = new BlockLayout(all.asSlice(i * bytes, bytes), block, inwards);
                    if (inwards) {
                        layout.convert(program, part);
                    }
                    place.cache(part).copy(numbers.get(i), block, inwards);
                    if (!inwards) {
                        layout.convert(program, part);
                    }
                }
            }
        });
    }

    @Override
    public synchronized void close() {
        StageBuffers place = buffers;
        buffers = null;
        closed = true;
        if (place != null) {
            kernels.release(place.host, place::close);
        }
    }
}
