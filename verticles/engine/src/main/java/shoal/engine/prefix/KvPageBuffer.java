package shoal.engine.prefix;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.function.BiConsumer;
import java.util.function.BiFunction;
import java.util.function.ToLongFunction;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.PagedSequence;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.Bounds;
import shoal.codec.base.LayerRange;
import shoal.core.prefix.PageMessage;

/** A span of one stage's pages, and the state at its end, on their way to or from other stages. One thread uses it at a time. */
public final class KvPageBuffer {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    /** A sequence of another stage in this process. */
    public record Neighbour(LayerRange stage, SequenceMemory memory) {}

    private final CacheShape shape;
    private final LayerRange stage;
    private final PageMessage.Span span;
    private final Arena arena;
    private final MemorySegment state;
    private @Nullable MemorySegment sealed;

    /** The pages take memory only once some are copied. */
    public KvPageBuffer(CacheShape shape, LayerRange stage, PageMessage.Span span, Arena arena) {
        this.shape = shape;
        this.stage = stage;
        this.span = span;
        this.arena = arena;
        state = arena.allocate(span.hasState() ? shape.snapshotBytes() : 0, 64);
    }

    private MemorySegment sealed() {
        if (sealed == null) {
            sealed = arena.allocate(KeyValuePages.sealedBytes(shape, span.to() - span.from()), 64);
        }
        return sealed;
    }

    public KeyValuePages pages(LayerRange layers) {
        return KeyValuePages.in(sealed(), shape, span.from(), span.to() - span.from())
                .layers(layers.first() - stage.first(), layers.count());
    }

    /** What travels of some layers from a position on, in its order: the pages of part after part, and then the states. */
    public List<MemorySegment> bytes(LayerRange layers, int from) {
        Bounds.requireRange("first position of the pages", from, span.from(), span.to());
        if (from == span.from()) {
            return List.of(pageBytes(layers), stateBytes(layers));
        }
        KeyValuePages pages = pages(layers);
        return Stream.concat(
                        Arrays.stream(KvStagingBuffer.pagedParts(pages.shape()))
                                .mapToObj(part -> KvPageCopyEndpoints.slice(pages, part, from, span.to())),
                        Stream.of(stateBytes(layers)))
                .toList();
    }

    private MemorySegment pageBytes(LayerRange layers) {
        return slice(
                sealed().asSlice(KeyValuePages.HEADER_BYTES),
                layers,
                some -> (span.to() - span.from()) / PAGE * some.pageBytes());
    }

    private MemorySegment stateBytes(LayerRange layers) {
        return slice(state, layers, some -> hasState() ? some.snapshotBytes() : 0);
    }

    private MemorySegment slice(MemorySegment all, LayerRange layers, ToLongFunction<CacheShape> size) {
        int first = layers.first() - stage.first();
        return all.asSlice(
                size.applyAsLong(shape.slice(0, first)), size.applyAsLong(shape.slice(first, layers.count())));
    }

    private boolean hasState() {
        return span.hasState() && shape.needsSnapshots();
    }

    /** Fills the buffer from a sequence. */
    public void copyOut(SequenceMemory memory) {
        memory.copyTo(pages(stage));
        copyStateOut(memory);
    }

    private void copyStateOut(SequenceMemory memory) {
        if (hasState()) {
            memory.copySnapshotTo(span.to(), state);
        }
    }

    /** Has a section's empty sequence compute within the pages of a neighbour that has all its layers, if the kernels can. */
    public void moveInto(Neighbour neighbour, SequenceMemory section) {
        if (neighbour.stage.contains(stage)
                && section instanceof PagedSequence<?> own
                && neighbour.memory instanceof PagedSequence<?> other) {
            own.usePoolOf(other, stage.first() - neighbour.stage.first());
        }
    }

    /** Appends the span to a sequence that ends where it begins. The neighbours give their layers, and the buffer has the others. */
    public void appendTo(SequenceMemory memory, List<Neighbour> neighbours) {
        for (Neighbour neighbour : neighbours) {
            fetch(neighbour, KvPageBuffer::copyStateOut, KvPageBuffer::stateBytes);
        }
        Neighbour lender = neighbours.stream()
                .filter(each -> canShare(memory, each.memory))
                .findFirst()
                .orElse(null);
        List<Neighbour> copied =
                neighbours.stream().filter(each -> each != lender).toList();
        for (Neighbour neighbour : copied) {
            fetch(neighbour, (theirs, from) -> from.copyTo(theirs.pages(theirs.stage)), KvPageBuffer::pageBytes);
        }
        if (span.snapshots().contains(span.from())) {
            memory.snapshot();
        }
        if (lender == null) {
            memory.copyFrom(pages(stage));
        } else {
            takeOver((PagedSequence<?>) memory, lender, copied);
        }
        if (hasState()) {
            memory.copySnapshotFrom(state);
            memory.snapshot();
            Arrays.stream(memory.snapshots())
                    .filter(length -> !span.snapshots().contains(length))
                    .forEach(memory::dropSnapshot);
        }
    }

    private static boolean canShare(SequenceMemory taker, SequenceMemory giver) {
        return taker instanceof PagedSequence<?> own
                && giver instanceof PagedSequence<?> other
                && own.canSharePages(other);
    }

    /** Copies a neighbour's pages or states of the common layers into this buffer. */
    private void fetch(
            Neighbour neighbour,
            BiConsumer<KvPageBuffer, SequenceMemory> fill,
            BiFunction<KvPageBuffer, LayerRange, MemorySegment> place) {
        var common = new LayerRange(
                Math.max(stage.first(), neighbour.stage.first()), Math.min(stage.last(), neighbour.stage.last()));
        try (Arena arena = Arena.ofShared()) {
            var theirs = new KvPageBuffer(neighbour.memory.shape(), neighbour.stage, span, arena);
            fill.accept(theirs, neighbour.memory);
            MemorySegment from = place.apply(theirs, common);
            MemorySegment to = place.apply(this, common);
            Bounds.requireRange("cached bytes of layers " + common, from.byteSize(), to.byteSize(), to.byteSize());
            to.copyFrom(from);
        }
    }

    private void takeOver(PagedSequence<?> memory, Neighbour lender, List<Neighbour> copied) {
        memory.sharePages((PagedSequence<?>) lender.memory, span.from(), span.to());
        for (int part : KvStagingBuffer.pagedParts(shape)) {
            if (!lender.stage.contains(stage.first() + shape.part(part).layer())) {
                memory.copyPartFrom(part, pages(stage));
            }
        }
        // A further section of this stage gives its own pages back.
        for (Neighbour section : copied) {
            if (stage.contains(section.stage) && canShare(section.memory, memory)) {
                ((PagedSequence<?>) section.memory).sharePages(memory, span.from(), span.to());
            }
        }
    }
}
