package shoal.bridge.kernel.host;

import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.StageBatch;

/**
 * What a leader knows of one helper's cache. The leader keeps all heads, so a helper's pages are only a copy: whatever it lacks, after a
 * restored prefix or after sitting out, is sent again. This class is thread-safe, since any thread may fork or close a sequence.
 */
final class CacheMirror {
    /** A batch sends at most so many bytes of pages, and twice those that it adds. A helper that lacks more sits out and catches up over the next batches. */
    private static final long MOST_BYTES = 4 << 20;

    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    private static final class Copy {
        final long id;
        int length;

        Copy(long id, int length) {
            this.id = id;
            this.length = length;
        }
    }

    private final HeadPages pages;
    private final long pageBytes;
    private final Map<HostSequence, Copy> copies = new IdentityHashMap<>();

    /** Forks and drops that the helper has not been told yet. */
    private final Outbox untold = new Outbox();

    private long ids;

    CacheMirror(HeadPages pages) {
        this.pages = pages;
        pageBytes = pages.shape().pageBytes();
    }

    synchronized void forked(HostSequence parent, HostSequence fork, int positions) {
        Copy from = copies.get(parent);
        if (from != null) {
            var copy = new Copy(++ids, Math.min(positions, from.length));
            copies.put(fork, copy);
            untold.putInt(Order.FORK.ordinal())
                    .putLong(copy.id)
                    .putLong(from.id)
                    .putInt(copy.length);
        }
    }

    synchronized void truncated(HostSequence sequence, int length) {
        Copy copy = sequence.isClosed() ? copies.remove(sequence) : copies.get(sequence);
        if (copy == null) {
            return;
        }
        copy.length = Math.min(copy.length, length);
        if (sequence.isClosed()) {
            untold.putInt(Order.DROP.ordinal()).putLong(copy.id);
        }
    }

    /** Moves the forks and drops since the last call into a message. */
    synchronized void tell(Outbox out) {
        int at = out.append(untold.size());
        System.arraycopy(untold.array(), 0, out.array(), at, untold.size());
        untold.clear();
    }

    /** Writes pages that the helper lacks for these slices, and tells whether it then has all. */
    synchronized boolean catchUp(List<StageBatch.Slice> slices, Outbox out) {
        // The batches that a helper sits out add pages too. At only their own pace it would never catch up with a
        // prompt.
        long added = slices.stream().mapToInt(StageBatch.Slice::tokenCount).sum() / PAGE;
        long left = pageBytes == 0 ? Integer.MAX_VALUE : Math.max(1, MOST_BYTES / pageBytes) + 2 * added;
        for (StageBatch.Slice slice : slices) {
            var sequence = (HostSequence) slice.sequence();
            Copy copy = copyOf(sequence);
            if (copy.length >= slice.firstPosition()) {
                continue;
            }
            int first = copy.length / PAGE * PAGE;
            int end = (int) Math.min(slice.firstPosition(), first + left * PAGE);
            if (end > copy.length) {
                out.putInt(Order.PAGES.ordinal()).putLong(copy.id).putInt(first).putInt(end);
                pages.write(sequence, first, end, out);
                left -= Math.ceilDiv(end - first, PAGE);
                copy.length = end;
            }
            if (copy.length < slice.firstPosition()) {
                return false;
            }
        }
        return true;
    }

    synchronized long idOf(HostSequence sequence) {
        return copyOf(sequence).id;
    }

    /** The helper has computed these slices. */
    synchronized void computed(List<StageBatch.Slice> slices) {
        for (StageBatch.Slice slice : slices) {
            copyOf((HostSequence) slice.sequence()).length = slice.firstPosition() + slice.tokenCount();
        }
    }

    private Copy copyOf(HostSequence sequence) {
        return copies.computeIfAbsent(sequence, _ -> new Copy(++ids, 0));
    }
}
