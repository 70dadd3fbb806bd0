package shoal.bridge.model;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.List;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.PausedBatch;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;

/**
 * A range of a model's layers, ready to run. Opened by {@link shoal.bridge.model.arch.Architectures}; the tensor source and the
 * kernels must outlive it. Batches run one at a time, further callers wait; a sequence is used by one caller at a time.
 */
public final class Stage implements AutoCloseable {
    private static final ValueLayout.OfInt BITS = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private final ModelConfig config;
    private final LayerRange range;
    private final CompiledStage compiled;
    private final int contextLength;
    private final StageMemory memory;
    private final TensorSource source;
    private final @Nullable Pooling pooling;
    private final ModelLayout layout;
    private final int inputWidth;
    private final int rowWidth;
    private final Extras extras;
    private volatile int layersHere;
    private @Nullable Stage draftBlock;
    private boolean draftAsked;

    /**
     * What a file holds beside its layers.
     *
     * @param draftBlock compiles the draft block; it gives null if there is none
     * @param passedOver one sentence for each thing that is not used
     */
    public record Extras(Supplier<@Nullable Stage> draftBlock, List<String> passedOver) {
        public static final Extras NONE = new Extras(() -> null, List.of());
    }

    /** @param source the weights, to be looked at again if results are no numbers */
    public Stage(
            ModelConfig config,
            LayerRange range,
            CompiledStage compiled,
            int contextLength,
            StageMemory memory,
            TensorSource source) {
        this(config, range, compiled, contextLength, memory, source, null);
    }

    /** @param pooling null for a model that generates text */
    public Stage(
            ModelConfig config,
            LayerRange range,
            CompiledStage compiled,
            int contextLength,
            StageMemory memory,
            TensorSource source,
            @Nullable Pooling pooling) {
        this(
                new ModelLayout.Builder(config).attentionEverywhere().build(),
                range,
                compiled,
                contextLength,
                memory,
                source,
                pooling,
                Extras.NONE);
    }

    public Stage(
            ModelLayout layout,
            LayerRange range,
            CompiledStage compiled,
            int contextLength,
            StageMemory memory,
            TensorSource source,
            @Nullable Pooling pooling,
            Extras extras) {
        this.layout = layout;
        this.extras = extras;
        inputWidth = layout.rowWidth(range.first());
        rowWidth = layout.rowWidth(range.last() + 1);
        this.pooling = pooling;
        this.source = source;
        config = layout.config();
        this.range = range;
        this.compiled = compiled;
        this.contextLength = contextLength;
        this.memory = memory;
        layersHere = source.isWhole() ? range.count() : 0;
    }

    /** So many of its first layers are here; with the last one all else too. For who opens the stage. */
    public void arrived(int layers) {
        layersHere = layers;
    }

    /** How many of its first layers can be computed now. */
    public int layersHere() {
        return layersHere;
    }

    /** As {@link TensorSource#isWhole}. */
    public boolean isWhole() {
        return source.isWhole();
    }

    public ModelConfig config() {
        return config;
    }

    /** Null for a model that generates text. Otherwise a last stage gives a text's vector in place of its last token's logits. */
    public @Nullable Pooling pooling() {
        return pooling;
    }

    public LayerRange range() {
        return range;
    }

    /** Takes token ids rather than activations. */
    public boolean isFirst() {
        return range.first() == 0;
    }

    /** Gives logits rather than activations. */
    public boolean isLast() {
        return range.last() >= config.layers() - 1;
    }

    /** Most positions per sequence. */
    public int contextLength() {
        return contextLength;
    }

    public StageMemory memory() {
        return memory;
    }

    public ModelLayout layout() {
        return layout;
    }

    /** F32 values per row of a later stage's input. */
    public int inputWidth() {
        return inputWidth;
    }

    /** F32 values of a {@link PictureRow}; 0 if it takes no pictures. */
    public int pictureWidth() {
        return isFirst() ? layout.pictureWidth() : 0;
    }

    /**
     * The block with which a last stage's model guesses the token after next, or null. This stage owns it, and compiles it at the first
     * call. Its input at a position is the final state of the position before (zeros at 0), then the id of the token there. It may run
     * once all layers are here.
     */
    public synchronized @Nullable Stage draftBlock() {
        if (!draftAsked) {
            draftAsked = true;
            draftBlock = extras.draftBlock().get();
        }
        return draftBlock;
    }

    /** What the file holds and this stage does not use, for the user. Among a model's stages only one tells each thing. */
    public List<String> passedOver() {
        return extras.passedOver();
    }

    /** F32 values per row of output: what the next stage takes, or from a last stage the size of the vocabulary or of the pooled vector. */
    public int outputWidth() {
        if (!isLast()) {
            return rowWidth;
        }
        return pooling == null ? config.vocabulary() : pooling.width();
    }

    /** Bytes that {@link #run} writes for this batch. */
    public long outputBytes(Batch batch) {
        if (!isLast()) {
            return (long) Float.BYTES * outputWidth() * batch.tokenCount();
        }
        long bytes = 0;
        for (Batch.Slice slice : batch.slices()) {
            bytes += slice.wantedCount() * TopLogits.rowBytes(slice.picks(), outputWidth());
        }
        return bytes;
    }

    /** How many of a row's highest logits it picks by itself, at most; 0 if it gives whole rows alone. */
    public int mostPicks() {
        return isLast() ? compiled.mostPicks() : 0;
    }

    /** Which layers run where, if that is not all on what was asked for first; else empty. */
    public String placement() {
        return compiled.placement();
    }

    /** As {@link CompiledStage#runExpert}. */
    public float[] runExpert(int mixture, int expert, float[] inputs) {
        return compiled.runExpert(mixture, expert, inputs);
    }

    /** Keys and values of a new sequence, empty; the caller closes it. */
    public SequenceMemory openSequence() {
        return compiled.openSequence(contextLength);
    }

    /** Pages of keys and values that its open sequences hold; one that several share counts once. */
    public int pagesInUse() {
        return compiled.pagesInUse();
    }

    /** Bytes of such a page, all layers together. */
    public long pageBytes() {
        return CacheShape.PAGE_POSITIONS * memory.cacheBytesPerToken();
    }

    /**
     * Runs a batch. output: {@link #outputBytes} of the caller's, filled with rows of activations, or by a last stage with the wanted
     * rows of logits, whole or as {@link TopLogits}; F32 little-endian.
     *
     * @throws IllegalArgumentException past the context length, naming both numbers, and if anything does not fit
     * @throws MalformedException if a result is no finite number, naming the cause
     */
    public void run(Batch batch, MemorySegment output) {
        if (source.hasUnreadVectors(range.last())) {
            runLayerByLayer(batch, output);
            return;
        }
        try {
            compiled.run(checked(batch, output));
        } catch (NoNumberException _) {
            throw notFinite(batch.slices().getFirst().sequence(), !isInputFinite(batch), range.count());
        }
        if (!isFinite(output, outputBytes(batch))) {
            throw notFinite(batch.slices().getFirst().sequence(), !isInputFinite(batch), range.count());
        }
    }

    private void runLayerByLayer(Batch batch, MemorySegment output) {
        source.readVectors(range.first());
        Waiting begun = begin(batch, output, 1);
        while (!begun.isDone()) {
            source.readVectors(range.first() + begun.layers());
            begun.goOn(begun.layers() + 1);
        }
    }

    /** A batch that waits for layers. Used by one thread at a time. */
    public final class Waiting {
        private final MemorySegment output;
        private final long outputBytes;
        private final boolean isInputFinite;
        private final SequenceMemory cache;
        private final PausedBatch paused;

        private Waiting(Batch batch, MemorySegment output, int layers) {
            this.output = output;
            cache = batch.slices().getFirst().sequence();
            outputBytes = outputBytes(batch);
            isInputFinite = isInputFinite(batch);
            try {
                paused = compiled.begin(checked(batch, output), layers);
            } catch (NoNumberException _) {
                throw notFinite(cache, !isInputFinite, layers);
            }
            look();
        }

        /** How many of the first layers are computed. */
        public int layers() {
            return paused.layers();
        }

        /** Whether all are, and the output is filled. */
        public boolean isDone() {
            return paused.layers() == range.count();
        }

        /** Computes on until so many of the first layers are done; fails as {@link Stage#run}. */
        public void goOn(int layers) {
            try {
                paused.goOn(layers);
            } catch (NoNumberException _) {
                throw notFinite(cache, !isInputFinite, layers);
            }
            look();
        }

        private void look() {
            if (isDone() && !isFinite(output, outputBytes)) {
                throw notFinite(cache, !isInputFinite, range.count());
            }
        }
    }

    /**
     * Runs a batch as far as the layers that are here reach, at least one. Batches that begin one after another must go through each
     * layer in that order. The batch's input is not needed any more then, its output is.
     *
     * @param layers how many are computed now
     */
    public Waiting begin(Batch batch, MemorySegment output, int layers) {
        return new Waiting(batch, output, layers);
    }

    private StageBatch checked(Batch batch, MemorySegment output) {
        for (Batch.Slice slice : batch.slices()) {
            long end = (long) slice.firstPosition() + slice.tokenCount();
            if (end > contextLength) {
                throw new IllegalArgumentException(
                        "the request reaches position " + end + ", but the context length is " + contextLength
                                + "; shorten the prompt or ask for fewer tokens");
            }
        }
        return new StageBatch(
                batch.slices().stream()
                        .map(slice -> new StageBatch.Slice(
                                slice.sequence(), slice.firstPosition(), slice.tokenCount(), slice.snapshots()))
                        .toList(),
                batch.input() instanceof Batch.Input.Tokens(int[] ids) ? ids : null,
                batch.input() instanceof Batch.Input.Activations(MemorySegment values) ? values : null,
                batch.wantedRows(),
                batch.picks(),
                output,
                batch.pictures(),
                batch.finalStates());
    }

    private boolean isInputFinite(Batch batch) {
        return !(batch.input() instanceof Batch.Input.Activations(MemorySegment values))
                || isFinite(values, (long) Float.BYTES * inputWidth * batch.tokenCount());
    }

    /** @param layers how many of the first ones were to be computed: their weights are here */
    private MalformedException notFinite(SequenceMemory cache, boolean cameIn, int layers) {
        if (cameIn) {
            // Every stage checks its own results, so damaged weights would have been reported there.
            return new MalformedException(
                    "the input of layers " + range + " is not finite; check the machine that sent it");
        }
        var computed = new LayerRange(range.first(), range.first() + layers - 1);
        String damage = WeightCheck.findDamage(source, computed);
        if (damage != null) {
            return new MalformedException(damage);
        }
        String orCache =
                cache.mayOverflowUnnoticed() ? ", or " + cache.shape().type().overflowMessage() : "";
        return new MalformedException("the results of layers " + computed
                + " are no finite numbers, though all weights are: they grow beyond what fits in 32 bits" + orCache);
    }

    /** Only an exponent of all ones carries into the sign bit. The JIT compiler vectorises this, which it may not do to a float sum. */
    private static boolean isFinite(MemorySegment values, long bytes) {
        int carries = 0;
        for (long i = 0, count = bytes / Float.BYTES; i < count; i++) {
            carries |= (values.getAtIndex(BITS, i) & 0x7f80_0000) + 0x0080_0000;
        }
        return carries >= 0;
    }

    @Override
    public synchronized void close() {
        draftAsked = true;
        if (draftBlock != null) {
            draftBlock.close();
        }
        compiled.close();
    }
}
