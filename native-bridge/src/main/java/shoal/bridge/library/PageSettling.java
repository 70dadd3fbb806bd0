package shoal.bridge.library;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.BasicFileAttributes;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * Has bytes of a mapped file that lie in memory in small pages come there again in {@linkplain LargePages large ones}: a file that was
 * fetched in pieces, above all. The pages of a block are let go of and read from the file once more, 2 MiB and some milliseconds at a
 * time; a thread that reads them meanwhile waits for the disk, and reads the same. What is not on the disk yet, or is mapped by other processes too,
 * stays as it is. Linux alone; where it brings nothing, it stops after a few blocks.
 *
 * <p>Not safe for several threads. Close before the mapping.
 */
public final class PageSettling implements AutoCloseable {
    /** MADV_DONTNEED and MADV_POPULATE_READ of madvise(2). */
    private static final int LET_GO = 4;

    private static final int BRING = 22;

    /** After so many blocks something must have been gained. */
    private static final int TRIAL = 8;

    private static final double NEARLY_ALL = 0.9;

    /** What had not been written to the disk yet, or was mapped by others, may be later. */
    private static final int PASSES = 5;

    private static final long BETWEEN_PASSES_NANOS = 3_000_000_000L;

    /** A disk that takes so long for so many blocks in a row is slow, or has other things to do. */
    private static final long SLOW_NANOS = 30_000_000;

    private static final int TOO_SLOW = 4;

    /** All that are open. A node may map one file twice, for a stage and for a helper's rows, and each mapping would keep the small pages. */
    private static final List<PageSettling> ALL = new ArrayList<>();

    private final @Nullable Object inode;
    private final @Nullable CachedFile file;
    private final MemorySegment mapped;
    private final int[] blocks;
    private int next;
    private int passes;
    private int slow;
    private long seenBefore;
    private long resumeNanos;
    private boolean done;

    /**
     * @param file may be moved from then on
     * @param mapped the whole of the file
     * @param blocks which of its 2 MiB are of use; the last one does not count if it is not whole
     */
    public PageSettling(Path file, MemorySegment mapped, BitSet blocks) {
        this.mapped = mapped;
        int whole = (int) (mapped.byteSize() / LargePages.BYTES);
        this.blocks = blocks.stream().filter(block -> block < whole).toArray();
        boolean possible = this.blocks.length > 0 && CachedFile.IS_POSSIBLE;
        this.file = possible ? new CachedFile(file) : null;
        done = this.file == null || !this.file.isOpen();
        resumeNanos = System.nanoTime();
        inode = done ? null : inodeOf(file);
        if (inode != null) {
            synchronized (ALL) {
                ALL.add(this);
            }
        }
    }

    private static @Nullable Object inodeOf(Path file) {
        try {
            return Files.readAttributes(file, BasicFileAttributes.class).fileKey();
        } catch (IOException moved) {
            return null;
        }
    }

    /** Whether it will read no block again. */
    public boolean isDone() {
        return done;
    }

    /** Whether a step would do something now. */
    public boolean isDue(long nowNanos) {
        return !done && nowNanos - resumeNanos >= 0;
    }

    /** Goes on for so many nanoseconds, and at most a block's time more. */
    public void step(long budgetNanos) {
        long now = System.nanoTime();
        CachedFile open = file;
        if (open == null || !isDue(now)) {
            return;
        }
        if (next == 0) {
            seenBefore = LargePages.seen(mapped);
            done = seenBefore >= NEARLY_ALL * blocks.length * LargePages.BYTES;
        }
        long until = now + budgetNanos;
        while (!done && next < blocks.length && now - until < 0) {
            renew(open, (long) blocks[next++] * LargePages.BYTES);
            long after = System.nanoTime();
            slow = after - now > SLOW_NANOS ? slow + 1 : 0;
            done = slow == TOO_SLOW;
            now = after;
            if (next == TRIAL && LargePages.seen(mapped) <= seenBefore) {
                next = blocks.length;
            }
        }
        if (next == blocks.length) {
            next = 0;
            done |= ++passes == PASSES;
            resumeNanos = now + BETWEEN_PASSES_NANOS;
        }
    }

    private void renew(CachedFile open, long offset) {
        MemorySegment block = mapped.asSlice(offset, LargePages.BYTES);
        if (LargePages.advise(block, LET_GO)) {
            synchronized (ALL) {
                ALL.stream()
                        .filter(other -> other != this
                                && Objects.equals(inode, other.inode)
                                && other.mapped.byteSize() == mapped.byteSize())
                        .forEach(other -> LargePages.advise(other.mapped.asSlice(offset, LargePages.BYTES), LET_GO));
            }
            open.letGo(offset, LargePages.BYTES);
            LargePages.advise(block, BRING);
        }
    }

    @Override
    public void close() {
        synchronized (ALL) {
            ALL.remove(this);
        }
        done = true;
        if (file != null) {
            file.close();
        }
    }
}
