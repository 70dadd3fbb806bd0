package shoal.core.prefix;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** A stage's queue and its spare's shelf, joined without delay. A position takes one byte. */
class KvBackupIndexTest {
    private static final KvBackupSource SOURCE = new KvBackupSource(7, new LayerRange(0, 3), new NodeId(Hash256.ZERO));
    private static final long LATER_NANOS = 1_000_000_000;

    private final KvBackupQueue queue = new KvBackupQueue();
    private final KvBackupIndex<String> shelf = new KvBackupIndex<>(2048, _ -> {}, _ -> {});

    private static KvBackupIndex.Key key(long session) {
        return new KvBackupIndex.Key(SOURCE, session);
    }

    /** Returns the positions that have travelled. */
    private int flow(long nowNanos) {
        int sent = 0;
        while (queue.next(from -> from + 256, nowNanos) instanceof KvBackupQueue.Item item) {
            switch (item) {
                case KvBackupQueue.Begin it ->
                    shelf.begin(key(it.session()), it.parent(), it.shared(), new KvBackupIndex.Line(queue::take, 1536));
                case KvBackupQueue.Release it -> shelf.release(key(it.session()));
                case KvBackupQueue.Pages(long session, int from, int to) -> {
                    shelf.add(key(session), from, to, to - from, () -> "");
                    sent += to - from;
                }
            }
        }
        return sent;
    }

    @BeforeEach
    void open() {
        queue.open();
        queue.grown(1, 0, 3072, 3072, 0);
    }

    @Test
    void aLongBackupWaitsForItsDiskAndBeginsAnewIfThatLosesIt() {
        assertEquals(1536, flow(0));
        shelf.stored(key(1), 1536, 3072);
        assertEquals(1536, flow(0));
        assertEquals(List.of(0, 3072), List.of(shelf.reach(key(1), 0), shelf.reach(key(1), 1536)));
        shelf.stored(key(1), 0, 3072);
        assertEquals(1536, flow(0));
    }

    @Test
    void aReleasedBackupStaysForItsMirrorAndTakesNoOtherBits() {
        flow(0);
        shelf.beginMirror(key(1), 3072);
        queue.forget(1);
        queue.grown(1, 0, 3072, 3072, 0);
        flow(0);
        assertEquals(1536, shelf.writable(key(1), 3072, false));
        assertEquals(16, shelf.continuation(key(1), 16, 1024));
        shelf.stored(key(1), 1536, 3072);
        assertEquals(0, flow(0) + shelf.writable(key(1), 3072, false));
        shelf.endMirror(key(1));
        assertEquals(0, shelf.sizeBytes());
    }

    @Test
    void aNewSpareGetsOfFinishedSequencesOnlyWhatARunningOneShares() {
        queue.open();
        assertEquals(0, flow(LATER_NANOS));
        queue.grown(2, 1, 640, 650, LATER_NANOS);
        assertEquals(640, flow(LATER_NANOS));
        assertEquals(640, shelf.reach(key(2), 0));
    }

    @Test
    void aBackupThatAStageCountsOnOutlastsOtherPagesAndALateMirror() {
        var other = new KvBackupIndex.Key(new KvBackupSource(8, SOURCE.layers(), SOURCE.sender()), 2);
        var lost = new KvBackupIndex.Key(new KvBackupSource(9, SOURCE.layers(), SOURCE.sender()), 1);
        shelf.add(lost, 0, 1024, 1024, () -> "lost");
        assertEquals(1024, shelf.promise(lost, 0));
        shelf.add(other, 0, 1536, 1536, () -> "other");
        shelf.stored(lost, 2048, 2048);
        assertEquals(1024, shelf.reach(lost, 0));
        assertEquals(0, shelf.reach(other, 0));
    }
}
