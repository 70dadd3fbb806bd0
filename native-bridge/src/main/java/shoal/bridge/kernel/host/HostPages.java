package shoal.bridge.kernel.host;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import shoal.bridge.kernel.BlockPool;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.library.LargePages;
import shoal.bridge.library.NativeAccess;
import shoal.bridge.library.UntouchedMemory;

/**
 * The pages, or states, of all sequences of a stage, outside the heap. Sequences may share a page, which is then
 * read-only. Memory is taken and given back in slabs of some pages; a few empty slabs are kept. This class is
 * thread-safe.
 */
final class HostPages implements BlockPool<HostPages.Page> {
    /** Several large pages. Attention reads a few kilobytes of each cache page, and in small pages it would look each address up. */
    private static final long SLAB_BYTES = 4L * LargePages.BYTES;

    private static final long STATE_SLAB_BYTES = 1 << 20;
    private static final int MAX_SLAB_PAGES = 64;

    /** Each step of speculative decoding takes and frees a state for each guess, and fresh memory would cost page faults each time. */
    private static final int SPARE_STATES = 8;

    private final CacheShape shape;
    private final int spareSlabs;
    private final long pageBytes;
    private final int slabPages;
    private final List<Slab> slabs = new ArrayList<>();
    private int used;
    private boolean closed;

    HostPages(CacheShape shape, CachePart.Pool pool) {
        this.shape = shape;
        spareSlabs = pool == CachePart.Pool.STATES ? SPARE_STATES : 1;
        pageBytes = shape.blockBytes(pool);
        long slabBytes = pool == CachePart.Pool.STATES ? STATE_SLAB_BYTES : SLAB_BYTES;
        slabPages = Math.clamp(slabBytes / Math.max(1, pageBytes), 1, MAX_SLAB_PAGES);
    }

    /** Keys and values of some positions, and how many sequences hold them. */
    static final class Page {
        private final Slab slab;
        private final MemorySegment memory;
        private int holders;

        Page(Slab slab, MemorySegment memory) {
            this.slab = slab;
            this.memory = memory;
        }

        MemorySegment memory() {
            return memory;
        }
    }

    /** A slab's end would lie in small pages, so it is rounded up where that wastes little. */
    private static long inLargePages(long bytes) {
        long rounded = Math.ceilDiv(bytes, LargePages.BYTES) * LargePages.BYTES;
        return rounded - bytes <= bytes / 16 ? rounded : bytes;
    }

    private static final class Slab {
        private final Arena arena = Arena.ofShared();
        private final Deque<Page> free = new ArrayDeque<>();

        Slab(int pages, long pageBytes) {
            long bytes = pages * pageBytes;
            // Whole pages travel to the helpers of a group, so none may hold what the process has freed.
            MemorySegment memory = bytes >= LargePages.BYTES && NativeAccess.isAllowed()
                    ? UntouchedMemory.allocate(inLargePages(bytes), arena).fill((byte) 0)
                    : arena.allocate(bytes, 64);
            for (int i = 0; i < pages; i++) {
                free.addLast(new Page(this, memory.asSlice(i * pageBytes, pageBytes)));
            }
        }
    }

    @Override
    public synchronized Page take() {
        Slab from = null;
        for (Slab slab : slabs) {
            if (!slab.free.isEmpty() && (from == null || slab.free.size() < from.free.size())) {
                from = slab;
            }
        }
        if (from == null) {
            from = new Slab(slabPages, pageBytes);
            slabs.add(from);
        }
        Page page = from.free.removeFirst();
        page.holders = 1;
        used++;
        return page;
    }

    @Override
    public synchronized Page share(Page page) {
        page.holders++;
        return page;
    }

    @Override
    public synchronized boolean isShared(Page page) {
        return page.holders > 1;
    }

    @Override
    public synchronized void giveBack(Page page) {
        if (--page.holders > 0) {
            return;
        }
        used--;
        Slab slab = page.slab;
        slab.free.addFirst(page);
        if (isEmpty(slab) && (closed || slabs.stream().filter(this::isEmpty).count() > spareSlabs)) {
            slabs.remove(slab);
            slab.arena.close();
        }
    }

    @Override
    public Page copyOf(Page page) {
        Page copy = take();
        copy.memory.copyFrom(page.memory);
        return copy;
    }

    @Override
    public void copy(int part, List<Page> pages, MemorySegment host, boolean inwards) {
        long offset = shape.offset(part);
        long bytes = shape.part(part).blockBytes(shape.type());
        for (int i = 0; i < pages.size(); i++) {
            MemorySegment mine = pages.get(i).memory.asSlice(offset, bytes);
            MemorySegment other = host.asSlice(i * bytes, bytes);
            MemorySegment.copy(inwards ? other : mine, 0, inwards ? mine : other, 0, bytes);
        }
    }

    private boolean isEmpty(Slab slab) {
        return slab.free.size() == slabPages;
    }

    /** Stops caching slabs. Open sequences keep their pages until they close. */
    synchronized void close() {
        closed = true;
        slabs.removeIf(slab -> {
            if (isEmpty(slab)) {
                slab.arena.close();
                return true;
            }
            return false;
        });
    }

    /** Pages that sequences hold; one that several hold counts once. */
    synchronized int used() {
        return used;
    }
}
