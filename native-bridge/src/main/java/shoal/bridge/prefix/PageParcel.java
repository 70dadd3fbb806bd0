package shoal.bridge.prefix;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.codec.prefix.PageMessage;

/** The bytes in which some layers' pages travel between stages: the pages of part after part, and then the parts' states, if they go too. */
public record PageParcel(CacheShape shape, int firstLayer, int layerCount, PageMessage.Span span) {
    /** Of some of a stage's layers. */
    public static PageParcel of(CacheShape shape, LayerRange stage, LayerRange layers, PageMessage.Span span) {
        if (!stage.contains(layers)) {
            throw new IllegalArgumentException("layers " + layers + " are not among " + stage);
        }
        return new PageParcel(shape, layers.first() - stage.first(), layers.count(), span);
    }

    public long sizeBytes() {
        return pagesBytes() + stateBytes();
    }

    private int pages() {
        return (span.to() - span.from()) / CacheShape.PAGE_POSITIONS;
    }

    private long pagesBytes() {
        return pages() * shape.slice(firstLayer, layerCount).pageBytes();
    }

    private long stateBytes() {
        return span.hasState() ? shape.slice(firstLayer, layerCount).snapshotBytes() : 0;
    }

    /** Its two places in the {@link #buffer} of the whole stage, in the order in which they travel. */
    public List<MemorySegment> within(MemorySegment buffer) {
        return over(buffer).bytes(new LayerRange(firstLayer, firstLayer + layerCount - 1), span.from());
    }

    /** Room for all layers of the stage. */
    public MemorySegment buffer(Arena arena) {
        return arena.allocate(sealedBytes() + (span.hasState() ? shape.snapshotBytes() : 0), 64);
    }

    private long sealedBytes() {
        return KeyValuePages.sealedBytes(shape, span.to() - span.from());
    }

    private KvPageBuffer over(MemorySegment buffer) {
        return new KvPageBuffer(
                shape,
                new LayerRange(0, shape.layers() - 1),
                span,
                () -> buffer.asSlice(0, sealedBytes()),
                buffer.asSlice(sealedBytes()));
    }

    /** Fills the buffer from a sequence. */
    public void copyOut(SequenceMemory memory, MemorySegment buffer) {
        over(buffer).copyOut(memory);
    }

    /** Appends the buffer to a sequence that ends where the span begins. */
    public void append(SequenceMemory memory, MemorySegment buffer) {
        over(buffer).appendTo(memory, List.of());
    }
}
