package shoal.engine.prefix;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.stream.IntStream;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.core.prefix.PageHashes;

/** One buffer through which a sequence's pages pass, a few at a time. */
public final class KvStagingBuffer {
    /** Copying so much holds up a stage for about a millisecond. */
    public static final long RUN_BYTES = 4 << 20;

    private static final long MOST_RUN_BYTES = 16 * RUN_BYTES;
    private static final long LONG_WAIT_NANOS = 100_000_000;

    private final CacheShape shape;
    private final Arena arena;
    private int positions;
    private MemorySegment buffer;

    public KvStagingBuffer(CacheShape shape, Arena arena) {
        this(shape, CacheShape.PAGE_POSITIONS * Math.clamp(RUN_BYTES / Math.max(1, shape.pageBytes()), 1, 1024), arena);
    }

    public KvStagingBuffer(CacheShape shape, int positions, Arena arena) {
        this.shape = shape;
        this.arena = arena;
        this.positions = positions;
        buffer = arena.allocate(KeyValuePages.sealedBytes(shape, positions), 64);
    }

    public int positions() {
        return positions;
    }

    /** A run was copied in this time. Between a prompt's long chunks a stage's turns are rare, so runs grow there. */
    void took(long nanos) {
        if (nanos > LONG_WAIT_NANOS
                && positions < PageHashes.MAX_POSITIONS
                && 4 * positions * shape.bytesPerPosition() <= MOST_RUN_BYTES) {
            positions *= 4;
            buffer = arena.allocate(KeyValuePages.sealedBytes(shape, positions), 64);
        }
    }

    /** Room for the run that begins at a position; it is valid until the next call. */
    public KeyValuePages at(int first, int end) {
        int count = Math.min(positions, end - first);
        return KeyValuePages.in(buffer.asSlice(0, KeyValuePages.sealedBytes(shape, count)), shape, first, count);
    }

    public static int[] pagedParts(CacheShape shape) {
        return IntStream.range(0, shape.parts().size())
                .filter(part -> shape.part(part).pool() == CachePart.Pool.PAGES)
                .toArray();
    }

    /** One part's bytes within a snapshot. */
    public static MemorySegment snapshotOf(CacheShape shape, int part, MemorySegment snapshot) {
        long offset = shape.parts().stream()
                .limit(part)
                .mapToLong(before -> before.snapshotBytes(shape.type()))
                .sum();
        return snapshot.asSlice(offset, shape.part(part).snapshotBytes(shape.type()));
    }
}
