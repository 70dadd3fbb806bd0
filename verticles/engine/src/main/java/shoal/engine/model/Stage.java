package shoal.engine.model;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;
import java.util.List;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.CompiledStage;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.PausedBatch;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.kernel.TopLogits;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;

/**
 * A range of a model's layers, ready to run. {@link shoal.engine.arch.Architectures} opens it, and the tensor
 * source and the kernels must outlive it. Batches run one at a time, so further callers wait. A sequence may be used by
 * only one caller at a time.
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
    private final CacheType cacheType;
    private final Arithmetic arithmetic;
    private final StageHelpers helpers = new StageHelpers();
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

    /**
     * @param source the weights, which are scanned for damage if a result is not finite
     * @param pooling null for a model that generates text
     * @param arithmetic what the program was compiled for
     */
    public Stage(
            ModelLayout layout,
            LayerRange range,
            CompiledStage compiled,
            int contextLength,
            StageMemory memory,
            TensorSource source,
            @Nullable Pooling pooling,
            Extras extras,
            Arithmetic arithmetic) {
        this.arithmetic = arithmetic;
        cacheType = CacheType.of(arithmetic.cache());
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

    /**
     * Records how many of the first layers have arrived. The last layer implies all other tensors. The stage's loader
     * calls this.
     */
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

    /** Its weights, from which a stage of fewer layers can be opened. */
    public TensorSource source() {
        return source;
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

    /** Returns whether the stage takes token ids rather than activations. */
    public boolean isFirst() {
        return range.first() == 0;
    }

    /** Returns whether the stage produces logits rather than activations. */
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

    /** That of the model's KV cache, also where these layers keep no keys and values. */
    public CacheType cacheType() {
        return cacheType;
    }

    /** What decides its bits. */
    public Arithmetic arithmetic() {
        return arithmetic;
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
     * Returns the last stage's multi-token prediction block, which drafts the token after next, or null. This stage
     * owns it, and compiles it on the first call. Its input at a position is the previous position's state (zeros at
     * 0), followed by the token id. It may run once all layers have arrived.
     */
    public synchronized @Nullable Stage draftBlock() {
        if (!draftAsked) {
            draftAsked = true;
            draftBlock = extras.draftBlock().get();
        }
        return draftBlock;
    }

    /**
     * Returns notes for the user on what the file holds and this stage ignores. Only one of a model's stages reports
     * each.
     */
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

    /** Returns the largest top-k that the stage can select by itself, or 0 if it returns only whole rows of logits. */
    public int mostPicks() {
        return isLast() && pooling == null ? compiled.mostPicks() : 0;
    }

    /** The picks of a slice whose tokens so many of the highest logits decide; 0 for whole rows. */
    public int picks(int deciding) {
        return deciding <= mostPicks() && 2 * deciding < outputWidth() ? deciding : 0;
    }

    /** As {@link CompiledStage#readLogits}. Returns the array that it has filled. */
    public float[] readLogits(int row, float[] to) {
        compiled.readLogits(row, MemorySegment.ofArray(to));
        return to;
    }

    /** Describes which layers run on which device, or is empty if all run on the requested one. */
    public String placement() {
        return compiled.placement();
    }

    /** The stage as its kernels run it. */
    public CompiledStage compiled() {
        return compiled;
    }

    public StageHelpers helpers() {
        return helpers;
    }

    /** As {@link CompiledStage#runExpert}. */
    public float[] runExpert(int mixture, int expert, float[] inputs) {
        return compiled.runExpert(mixture, expert, inputs);
    }

    /** Opens an empty KV cache for a new sequence. The caller closes it. */
    public SequenceMemory openSequence() {
        return compiled.openSequence(contextLength);
    }

    /** Returns the KV pages that the open sequences hold. A shared page counts once. */
    public int pagesInUse() {
        return compiled.pagesInUse();
    }

    /** Bytes of such a page, all layers together. */
    public long pageBytes() {
        return CacheShape.PAGE_POSITIONS * memory.cacheBytesPerToken();
    }

    /**
     * Runs a batch.
     *
     * @param output the caller's buffer of {@link #outputBytes}. It receives rows of activations or, from a last stage,
     *     the wanted rows of logits, whole or as {@link TopLogits}. Values are little-endian F32.
     * @throws IllegalArgumentException if the batch exceeds the context length or does not fit the stage
     * @throws MalformedException if a result is not finite; the message names the cause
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
        if (!isFinite(batch, output)) {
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

    /** A batch that waits for layers to arrive. Only one thread may use it at a time. */
    public final class Waiting {
        private final MemorySegment output;
        private final Batch batch;
        private final boolean isInputFinite;
        private final SequenceMemory cache;
        private final PausedBatch paused;

        private Waiting(Batch batch, MemorySegment output, int layers, Function<StageBatch, PausedBatch> beginning) {
            this.output = output;
            cache = batch.slices().getFirst().sequence();
            this.batch = batch;
            isInputFinite = isInputFinite(batch);
            try {
                paused = beginning.apply(checked(batch, output));
            } catch (NoNumberException _) {
                throw notFinite(cache, !isInputFinite, layers);
            }
            look();
        }

        /** How many of the first layers are computed. */
        public int layers() {
            return paused.layers();
        }

        /** Returns whether all layers are computed and the output is filled. */
        public boolean isDone() {
            return paused.layers() == range.count();
        }

        /** Continues until this many of the first layers are done. It fails as {@link Stage#run} does. */
        public void goOn(int layers) {
            try {
                paused.goOn(layers);
            } catch (NoNumberException _) {
                throw notFinite(cache, !isInputFinite, layers);
            }
            look();
        }

        /** As {@link PausedBatch#start}. */
        public void start() {
            paused.start();
        }

        /** As {@link PausedBatch#isOvertaken}. */
        public boolean isOvertaken() {
            return paused.isOvertaken();
        }

        /** As {@link PausedBatch#abandon}. */
        public void abandon() {
            paused.abandon();
        }

        private void look() {
            if (isDone() && !isFinite(batch, output)) {
                throw notFinite(cache, !isInputFinite, range.count());
            }
        }
    }

    /**
     * Runs a batch through the layers that have arrived, at least one. Batches must pass each layer in the order in
     * which they began. Afterwards the input may be reused, but the output must stay valid.
     *
     * @param layers how many layers to compute now
     */
    public Waiting begin(Batch batch, MemorySegment output, int layers) {
        return new Waiting(batch, output, layers, checked -> compiled.begin(checked, layers));
    }

    /** As {@link CompiledStage#queue}. The output must stay valid. */
    public Waiting queue(Batch batch, MemorySegment output) {
        return new Waiting(batch, output, range.count(), compiled::queue);
    }

    private StageBatch checked(Batch batch, MemorySegment output) {
        for (Batch.Slice slice : batch.slices()) {
            long end = (long) slice.firstPosition() + slice.tokenCount();
            if (end > contextLength) {
                throw new ContextExceededException(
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

    /** @param layers how many of the first layers were computed, and so have their weights here */
    private MalformedException notFinite(SequenceMemory cache, boolean cameIn, int layers) {
        if (cameIn) {
            // Every stage checks its own results, so damaged weights would have been reported there.
            return new MalformedException(
                    "the input of layers " + range + " is not finite; check the machine that sent it");
        }
        var computed = new LayerRange(range.first(), range.first() + layers - 1);
        String damage = NanWeightCheck.findDamage(source, computed);
        if (damage != null) {
            return new MalformedException(damage);
        }
        String orCache =
                cache.mayOverflowUnnoticed() ? ", or " + cache.shape().type().overflowMessage() : "";
        return new MalformedException("the results of layers " + computed
                + " are no finite numbers, though all weights are: they grow beyond what fits in 32 bits" + orCache);
    }

    private boolean isFinite(Batch batch, MemorySegment output) {
        if (!isLast()) {
            return isFinite(output, outputBytes(batch));
        }
        long at = 0;
        for (int picks : batch.picks()) {
            if (!isFinite(
                    output.asSlice(picks == 0 ? at : at + Float.BYTES),
                    (long) Float.BYTES * (picks == 0 ? outputWidth() : picks))) {
                return false;
            }
            at += TopLogits.rowBytes(picks, outputWidth());
        }
        return true;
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
