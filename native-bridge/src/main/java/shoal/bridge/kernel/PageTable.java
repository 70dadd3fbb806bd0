package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;

/** The pages that one sequence holds of one pool, by position. A sliding window leaves holes. */
final class PageTable<B> {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    private final BlockPool<B> pool;
    private final long pageBytes;

    /** Where the sequence's parts begin among those of the pool. */
    private final int firstPart;

    private final List<@Nullable B> pages = new ArrayList<>();

    /** Null after a page has come or gone. Attention asks for them once for each layer and head, and from many threads. */
    private volatile long @Nullable [] addresses;

    /** @param pageBytes 0 makes a table that stays empty */
    PageTable(BlockPool<B> pool, long pageBytes, int firstPart) {
        this.pool = pool;
        this.pageBytes = pageBytes;
        this.firstPart = firstPart;
    }

    /** An empty table in the same pool, for so many bytes of each page from a part on. */
    PageTable<B> narrowed(int part, long bytes) {
        return new PageTable<>(pool, bytes, firstPart + part);
    }

    boolean canShare(PageTable<?> other) {
        return pool == other.pool && (pageBytes == 0 || other.pageBytes > 0);
    }

    B at(int position) {
        return Objects.requireNonNull(pages.get(position / PAGE), "the page has left the window");
    }

    /** The address of each page, and 0 for a hole. */
    long[] addresses(ToLongFunction<B> addressOf) {
        long[] known = addresses;
        if (known == null) {
            known = new long[pages.size()];
            for (int i = 0; i < known.length; i++) {
                B page = pages.get(i);
                known[i] = page == null ? 0 : addressOf.applyAsLong(page);
            }
            addresses = known;
        }
        return known;
    }

    /** The pages of positions first..end-1. */
    List<B> between(int first, int end) {
        List<B> found = new ArrayList<>();
        for (int position = first / PAGE * PAGE; pageBytes > 0 && position < end; position += PAGE) {
            found.add(at(position));
        }
        return found;
    }

    /** How many more pages the pool must have for {@link #claim}. */
    int missing(int first, int end) {
        int missing = 0;
        for (int i = first / PAGE; pageBytes > 0 && i * PAGE < end; i++) {
            B page = i < pages.size() ? pages.get(i) : null;
            missing += page == null || pool.isShared(page) ? 1 : 0;
        }
        return missing;
    }

    /** Makes the pages of positions first..end-1 writable. */
    void claim(int first, int end) {
        for (int i = first / PAGE; pageBytes > 0 && i * PAGE < end; i++) {
            while (pages.size() <= i) {
                pages.add(null);
            }
            B page = pages.get(i);
            if (page == null) {
                addresses = null;
                pages.set(i, pool.take());
            } else if (pool.isShared(page)) {
                addresses = null;
                pages.set(i, pool.copyOf(page));
                pool.giveBack(page);
            }
        }
    }

    void truncate(int length) {
        int count = Math.ceilDiv(length, PAGE);
        while (pages.size() > count) {
            release(pages.removeLast());
        }
    }

    /** Frees the pages that lie wholly within positions first..end-1. */
    void free(int first, int end) {
        for (int i = Math.ceilDiv(first, PAGE); i < Math.min(pages.size(), end / PAGE); i++) {
            release(pages.set(i, null));
        }
    }

    /** Fills an empty table with another's first positions. A partly filled page is copied, because both will write it. */
    void share(PageTable<B> other, int length) {
        for (int i = 0; i < other.pages.size() && i * PAGE < length; i++) {
            B page = other.pages.get(i);
            if (page != null) {
                page = i < length / PAGE ? pool.share(page) : pool.copyOf(page);
            }
            pages.add(page);
        }
    }

    /** Holds another table's whole pages of positions first..end-1, in place of any own ones. */
    void share(PageTable<B> other, int first, int end) {
        addresses = null;
        for (int i = first / PAGE; pageBytes > 0 && i < end / PAGE; i++) {
            B page = pool.share(other.at(i * PAGE));
            if (i < pages.size()) {
                release(pages.set(i, page));
            } else {
                pages.add(page);
            }
        }
    }

    void copy(int part, int first, int end, MemorySegment host, boolean inwards) {
        pool.copy(firstPart + part, between(first, end), host, inwards);
    }

    long sizeBytes() {
        return pages.stream().filter(Objects::nonNull).count() * pageBytes;
    }

    private void release(@Nullable B page) {
        if (page != null) {
            addresses = null;
            pool.giveBack(page);
        }
    }
}
