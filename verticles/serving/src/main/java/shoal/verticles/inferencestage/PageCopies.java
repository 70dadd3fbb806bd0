package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.HashMap;
import java.util.Map;
import java.util.Objects;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.pipeline.SnapshotPlan;
import shoal.codec.pipeline.StageLedger;
import shoal.codec.wire.BatchHead;
import shoal.codec.wire.Frame;

/** Which pages of a stage's sequences a node that stands by has not been sent yet. On the computing thread alone. */
final class PageCopies {
    /** As much as others wait for at most, if a page is not larger. */
    private static final long CHUNK_BYTES = 1 << 20;

    /** What a spare keeps by default. */
    private static final long USUAL_SHELF_BYTES = 256 << 20;

    /** A failover drops finished sequences, so pages travel only for so long after their last step. */
    private static final long RUNNING_NANOS = 500_000_000;

    private final long mostBytes;
    private final Map<Long, Long> computedNanos = new HashMap<>();
    private final Map<Long, Integer> sent = new HashMap<>();
    private MemorySegment memory = MemorySegment.NULL;

    /**
     * The next pages of a session.
     *
     * @param pages in memory that the next call uses again
     */
    record Chunk(long session, KeyValuePages pages) {}

    /** @param shelfBytes this node's own room for copies. A spare would drop a larger sequence, which the kept prefixes cover instead */
    PageCopies(long shelfBytes) {
        mostBytes = Math.max(shelfBytes, USUAL_SHELF_BYTES);
    }

    /** Another node stands by, which has nothing yet. */
    void begin() {
        sent.clear();
    }

    void forget(long session) {
        sent.remove(session);
        computedNanos.remove(session);
    }

    void computed(BatchHead head) {
        long now = System.nanoTime();
        head.slices().forEach(slice -> computedNanos.put(slice.session(), now));
    }

    /** Final pages of the sequence of which most are missing; null if none are. They count as sent from then on. */
    @Nullable Chunk next(Map<Long, SequenceMemory> sequences, StageLedger ledger) {
        long session = 0;
        int most = 0;
        long now = System.nanoTime();
        for (long each : sequences.keySet()) {
            if (now - computedNanos.getOrDefault(each, now) > RUNNING_NANOS) {
                continue;
            }
            int missing = ledger.confirmed(each) / CacheShape.PAGE_POSITIONS - pagesSent(each);
            if (missing > most
                    && ledger.confirmed(each)
                                    * Objects.requireNonNull(sequences.get(each))
                                            .shape()
                                            .bytesPerPosition()
                            <= mostBytes) {
                most = missing;
                session = each;
            }
        }
        SequenceMemory of = most == 0 ? null : sequences.get(session);
        if (of == null || of.shape().pageBytes() == 0) {
            return null;
        }
        CacheShape shape = of.shape();
        int pages = Math.clamp(CHUNK_BYTES / shape.pageBytes(), 1, most);
        int first = pagesSent(session) * CacheShape.PAGE_POSITIONS;
        int positions = pages * CacheShape.PAGE_POSITIONS;
        if (shape.needsSnapshots()) { // Such memory cannot be cut afterwards, so a chunk ends at each checkpoint.
            positions = Math.min(positions, SnapshotPlan.CHECKPOINT - first % SnapshotPlan.CHECKPOINT);
        }
        long size = KeyValuePages.sealedBytes(shape, positions);
        if (size > Frame.KeyValues.MAX_BYTES) {
            return null; // of such large pages none travels
        }
        if (memory.byteSize() < size) {
            memory = Arena.ofAuto().allocate(size, 64);
        }

        KeyValuePages chunk = KeyValuePages.in(memory.asSlice(0, size), shape, first, positions);
        of.copyTo(chunk);
        sent.put(session, first + positions);
        return new Chunk(session, chunk);
    }

    private int pagesSent(long session) {
        return sent.getOrDefault(session, 0) / CacheShape.PAGE_POSITIONS;
    }
}
