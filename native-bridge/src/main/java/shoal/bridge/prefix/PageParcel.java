package shoal.bridge.prefix;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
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
        CacheShape before = shape.slice(0, firstLayer);
        return List.of(
                buffer.asSlice(KeyValuePages.HEADER_BYTES + pages() * before.pageBytes(), pagesBytes()),
                state(buffer).asSlice(span.hasState() ? before.snapshotBytes() : 0, stateBytes()));
    }

    /** Room for all layers of the stage. */
    public MemorySegment buffer(Arena arena) {
        return arena.allocate(sealedBytes() + (span.hasState() ? shape.snapshotBytes() : 0), 64);
    }

    private long sealedBytes() {
        return KeyValuePages.sealedBytes(shape, span.to() - span.from());
    }

    private KeyValuePages pages(MemorySegment buffer) {
        return KeyValuePages.in(buffer.asSlice(0, sealedBytes()), shape, span.from(), span.to() - span.from());
    }

    private MemorySegment state(MemorySegment buffer) {
        return buffer.asSlice(sealedBytes());
    }

    /** Fills the buffer from a sequence. */
    public void copyOut(SequenceMemory memory, MemorySegment buffer) {
        memory.copyTo(pages(buffer));
        if (span.hasState() && shape.needsSnapshots()) {
            memory.copySnapshotTo(span.to(), state(buffer));
        }
    }

    /** Appends the buffer to a sequence that ends where the span begins. */
    public void append(SequenceMemory memory, MemorySegment buffer) {
        if (span.snapshots().contains(span.from())) {
            memory.snapshot();
        }
        memory.copyFrom(pages(buffer));
        if (span.hasState() && shape.needsSnapshots()) {
            memory.copySnapshotFrom(state(buffer));
            memory.snapshot();
            Arrays.stream(memory.snapshots())
                    .filter(length -> !span.snapshots().contains(length))
                    .forEach(memory::dropSnapshot);
        }
    }
}
