package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;

/**
 * The bookkeeping of a sequence's pages, state and snapshots, which all kernels share. A snapshot holds a state block, and keeps the
 * pages of its sliding window from being freed.
 *
 * @param <B> names a block of the kernels' pools
 */
public abstract class PagedSequence<B> implements SequenceMemory {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    /**
     * Consecutive positions that update one state block.
     *
     * @param from the state before them, null for zeros; it is the same block as {@code to} unless that block is shared
     */
    public record StateRun<B>(int first, int end, @Nullable B from, B to) {}

    private final CacheShape shape;
    private final int capacity;
    private final Object lock;
    private final int windowSize;
    private final long stateBytes;
    private PageTable<B> pages;
    private final PageTable<B> window;
    private final BlockPool<B> states;
    private final NavigableMap<Integer, Optional<B>> snapshots = new TreeMap<>();

    /** States that unfinished batches may still use. */
    private final List<B> retired = new ArrayList<>();

    private @Nullable B state;
    private int length;
    private int unfinished;
    private boolean awaitsSnapshot;
    private boolean closed;

    /** @param lock is held while the pools are used */
    protected PagedSequence(CacheShape shape, int capacity, Function<CachePart.Pool, BlockPool<B>> pools, Object lock) {
        Bounds.requireRange("sequence capacity", capacity, 1, Integer.MAX_VALUE - PAGE);
        this.shape = shape;
        this.capacity = capacity;
        this.lock = lock;
        windowSize = shape.parts().stream().mapToInt(CachePart::window).max().orElse(0);
        stateBytes = shape.blockBytes(CachePart.Pool.STATES);
        pages = new PageTable<>(pools.apply(CachePart.Pool.PAGES), shape.pageBytes(), 0);
        window = new PageTable<>(pools.apply(CachePart.Pool.WINDOW), shape.blockBytes(CachePart.Pool.WINDOW), 0);
        states = pools.apply(CachePart.Pool.STATES);
    }

    @Override
    public CacheShape shape() {
        return shape;
    }

    @Override
    public int length() {
        return length;
    }

    @Override
    public int capacity() {
        return capacity;
    }

    public boolean isClosed() {
        return closed;
    }

    /** The page of a pool that holds a position. */
    public B block(CachePart.Pool pool, int position) {
        return (pool == CachePart.Pool.WINDOW ? window : pages).at(position);
    }

    /** The pages of a pool that hold positions first..end-1; none if the shape has no part there. */
    public List<B> blocks(CachePart.Pool pool, int first, int end) {
        return (pool == CachePart.Pool.WINDOW ? window : pages).between(first, end);
    }

    /** The address of each page of a pool, and 0 for those that have left the window. The caller must not change them. */
    protected long[] addresses(CachePart.Pool pool, ToLongFunction<B> addressOf) {
        return (pool == CachePart.Pool.WINDOW ? window : pages).addresses(addressOf);
    }

    /** The first position of the first window page that the token at a position reads. */
    public int windowStart(int position) {
        return windowStart(position, windowSize);
    }

    private static int windowStart(int position, int size) {
        return Math.max(0, position - size + 1) / PAGE * PAGE;
    }

    /** Pages that {@link #beginWrite} will take. */
    public int pagesMissing(int first, int end) {
        return pages.missing(first, end);
    }

    /** Makes room for a slice, which it holds from now on. The kernels call {@link #endWrite} when they have computed it. */
    public List<StateRun<B>> beginWrite(StageBatch.Slice slice) {
        synchronized (lock) {
            int end = slice.firstPosition() + slice.tokenCount();
            truncate(slice.firstPosition());
            pages.claim(length, end);
            window.claim(length, end);
            unfinished++;
            List<StateRun<B>> runs = new ArrayList<>();
            for (int stop : slice.snapshots()) {
                advance(stop, runs);
                snapshot();
            }
            advance(end, runs);
            return runs;
        }
    }

    private void advance(int end, List<StateRun<B>> runs) {
        if (stateBytes > 0 && end > length) {
            B before = state;
            runs.add(new StateRun<>(length, end, before, ownState()));
        }
        length = end;
    }

    private B ownState() {
        if (state != null && !states.isShared(state)) {
            return state;
        }
        B own = states.take();
        replaceState(own);
        return own;
    }

    private void replaceState(@Nullable B next) {
        if (state != null) {
            retired.add(state);
        }
        state = next;
    }

    public void endWrite() {
        synchronized (lock) {
            unfinished = Math.max(0, unfinished - 1);
            freeUnused();
        }
    }

    private void freeUnused() {
        if (unfinished > 0) {
            return;
        }
        retired.forEach(states::giveBack);
        retired.clear();
        int needed = 0;
        for (int snapshot : snapshots.keySet()) {
            window.free(needed, windowStart(snapshot));
            needed = snapshot;
        }
        window.free(needed, windowStart(length));
    }

    private boolean needsSnapshots() {
        return windowSize > 0 || stateBytes > 0;
    }

    @Override
    public int resumePoint(int position) {
        if (!needsSnapshots() || (position >= length && !awaitsSnapshot)) {
            return Math.min(position, length);
        }
        return Objects.requireNonNullElse(snapshots.floorKey(position), 0);
    }

    /** Null stands for zeros. */
    private @Nullable B stateAt(int position) {
        StageBatch.requireResumePoint(this, position);
        return position == length
                ? state
                : snapshots.getOrDefault(position, Optional.empty()).orElse(null);
    }

    private @Nullable B sharedStateAt(int position) {
        B found = stateAt(position);
        return found == null ? null : states.share(found);
    }

    @Override
    public void truncate(int newLength) {
        synchronized (lock) {
            Bounds.requireRange("positions to keep", newLength, 0, length);
            if (newLength < length || awaitsSnapshot) {
                replaceState(sharedStateAt(newLength));
                var later = snapshots.tailMap(newLength, false);
                later.values().forEach(kept -> kept.ifPresent(retired::add));
                later.clear();
            }
            pages.truncate(newLength);
            window.truncate(newLength);
            length = newLength;
            awaitsSnapshot = false;
            freeUnused();
        }
    }

    @Override
    public void snapshot() {
        synchronized (lock) {
            if (needsSnapshots() && length > 0 && !snapshots.containsKey(length)) {
                snapshots.put(length, Optional.ofNullable(sharedStateAt(length)));
            }
        }
    }

    @Override
    public int[] snapshots() {
        return snapshots.keySet().stream().mapToInt(Integer::intValue).toArray();
    }

    @Override
    public void dropSnapshot(int at) {
        synchronized (lock) {
            snapshots.getOrDefault(at, Optional.empty()).ifPresent(retired::add);
            snapshots.remove(at);
            freeUnused();
        }
    }

    /** Makes this new sequence a fork of another of the same pools. */
    protected void beginAs(PagedSequence<B> other, int positions) {
        synchronized (lock) {
            Bounds.requireRange("positions to share", positions, 0, other.length);
            if (!canSharePages(other)) {
                usePoolOf(other, 0);
            }
            state = other.sharedStateAt(positions);
            length = positions;
            other.snapshots.headMap(positions, true).forEach((at, kept) -> snapshots.put(at, kept.map(states::share)));
            pages.share(other.pages, positions);
            window.share(other.window, positions);
            freeUnused();
        }
    }

    /**
     * Has this empty sequence of a section keep its KV cache within the pages of a stage with more layers. Its windows and states stay
     * its own. Nothing changes if the kernels cannot do that, or if the section keeps other parts than the stage does for those layers.
     */
    public final void usePoolOf(PagedSequence<?> stage, int firstLayer) {
        synchronized (lock) {
            Bounds.requireRange("positions that are there already", length, 0, 0);
            int firstPart = stage.shape.slice(0, firstLayer).parts().size();
            if (shape.equals(stage.shape.slice(firstLayer, shape.layers())) && addressPagesAs(stage, firstPart)) {
                pages = pagesOf(stage).narrowed(firstPart, shape.pageBytes());
            }
        }
    }

    /** Has the kernels find this sequence's paged parts where another has its parts from this one on. Returns false if they cannot. */
    protected boolean addressPagesAs(PagedSequence<?> other, int firstPart) {
        return false;
    }

    @SuppressWarnings("unchecked") // Its callers have seen that both sequences are of the same kernels.
    private PageTable<B> pagesOf(PagedSequence<?> other) {
        return (PageTable<B>) other.pages;
    }

    /** Whether the other has pages in this sequence's pool. */
    public final boolean canSharePages(PagedSequence<?> other) {
        return pages.canShare(other.pages);
    }

    /**
     * Holds another sequence's whole pages of positions first..end-1 without a copy. They replace its own ones, or are appended as by
     * {@link #copyFrom}. The caller has asked {@link #canSharePages}.
     */
    public final void sharePages(PagedSequence<?> other, int first, int end) {
        synchronized (lock) {
            if (!canSharePages(other)) {
                throw new IllegalArgumentException("the pages lie in another pool");
            }
            requireOpen();
            Bounds.requireRange("first position to share", first, 0, length);
            Bounds.requireRange("positions to share", end, first, Math.min(capacity, other.length));
            pages.share(pagesOf(other), first, end);
            awaitsSnapshot |= needsSnapshots() && end > length;
            length = Math.max(length, end);
        }
    }

    /** Fills in a part that a section has left empty in the pages that it shares. */
    public final void copyPartFrom(int part, KeyValuePages from) {
        synchronized (lock) {
            from.requireHeldBy(shape, length);
            pages.copy(part, from.first(), from.first() + from.positions(), from.layer(part), true);
        }
    }

    @Override
    public void copyTo(KeyValuePages to) {
        synchronized (exportLock()) {
            requireOpen();
            to.requireHeldBy(shape, length);
            copyPages(to, false);
        }
        to.clearBehind();
    }

    @Override
    public void copyFrom(KeyValuePages from) {
        synchronized (lock) {
            requireOpen();
            from.requireRoomIn(shape, length, capacity);
            pages.claim(length, length + from.positions());
            length += from.positions();
            awaitsSnapshot |= needsSnapshots() && from.positions() > 0;
            copyPages(from, true);
        }
    }

    /** Copies one part's pages of positions first..end-1. A batch that is paused has finished those of the layers that it has passed. */
    public void copyPartTo(int part, int first, int end, MemorySegment to) {
        synchronized (lock) {
            requireOpen();
            Bounds.requireRange("positions to copy", end, first, length);
            pages.copy(part, first, end, to, false);
        }
        shape.part(part).clearUnused(to, first, end, shape.type());
    }

    private void copyPages(KeyValuePages others, boolean inwards) {
        for (int i = 0; i < shape.parts().size(); i++) {
            if (shape.part(i).pool() == CachePart.Pool.PAGES) {
                pages.copy(i, others.first(), others.first() + others.positions(), others.layer(i), inwards);
            }
        }
    }

    @Override
    public void copySnapshotTo(int at, MemorySegment to) {
        synchronized (exportLock()) {
            requireSnapshotSize(to);
            copySnapshot(at, stateAt(at), to.fill((byte) 0), false);
        }
    }

    @Override
    public void copySnapshotFrom(MemorySegment from) {
        synchronized (lock) {
            requireSnapshotSize(from);
            if (length > 0) {
                window.claim(windowStart(length), length);
                copySnapshot(length, stateBytes > 0 ? ownState() : null, from, true);
                awaitsSnapshot = false;
                freeUnused();
            }
        }
    }

    private void copySnapshot(int at, @Nullable B block, MemorySegment host, boolean inwards) {
        long offset = 0;
        for (int i = 0; i < shape.parts().size(); i++) {
            CachePart part = shape.part(i);
            MemorySegment bytes = host.asSlice(offset, part.snapshotBytes(shape.type()));
            offset += bytes.byteSize();
            if (part.pool() == CachePart.Pool.STATES && block != null) {
                copyState(i, block, at, bytes, inwards);
            } else if (part.pool() == CachePart.Pool.WINDOW) {
                int first = windowStart(at, part.window());
                window.copy(i, first, at, bytes, inwards);
                if (!inwards) {
                    part.clearUnused(bytes, first, at, shape.type());
                }
            }
        }
    }

    /** Copies one part of the state at a length. */
    protected void copyState(int part, B block, int at, MemorySegment host, boolean inwards) {
        states.copy(part, List.of(block), host, inwards);
    }

    /** Is held during a whole export. Kernels whose pools lock each copy themselves can let batches in between. */
    protected Object exportLock() {
        return lock;
    }

    private void requireSnapshotSize(MemorySegment bytes) {
        requireOpen();
        Bounds.requireRange("bytes of a snapshot", bytes.byteSize(), shape.snapshotBytes(), shape.snapshotBytes());
    }

    private void requireOpen() {
        if (closed) {
            throw new IllegalStateException("the sequence is closed");
        }
    }

    @Override
    public long sizeBytes() {
        int held = snapshots.headMap(length).size() + (state == null ? 0 : 1);
        return pages.sizeBytes() + window.sizeBytes() + held * stateBytes;
    }

    @Override
    public void close() {
        synchronized (lock) {
            closed = true;
            unfinished = 0;
            truncate(0);
        }
    }
}
