package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.LongToIntFunction;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.command.Command;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.failover.StageLedger;
import shoal.core.prefix.KvBackupQueue;
import shoal.core.prefix.KvMessage;
import shoal.engine.model.Stage;

/** Makes the frames of a stage's KV backups, as its {@link KvBackupQueue} decides. On the computing thread alone. */
final class KvBackupFrameBuilder {
    /** As much as others wait for at most, if a page is not larger. */
    static final long FRAME_BYTES = 1 << 20;

    private final Map<Long, SequenceMemory> sequences;
    private final StageLedger ledger;
    private final Stage stage;
    private final KvBackupQueue queue = new KvBackupQueue();
    private final StateSnapshotChunker snapshots = new StateSnapshotChunker();
    private final List<MemorySegment> buffers = new ArrayList<>();
    private @Nullable CacheShape shape;

    /**
     * @param frames whose bytes are valid until the next call
     * @param isBusy as {@link KvBackupQueue#isBusy}
     */
    record Batch(List<Frame> frames, boolean isBusy) {}

    KvBackupFrameBuilder(Stage stage, Map<Long, SequenceMemory> sequences, StageLedger ledger) {
        this.stage = stage;
        this.sequences = sequences;
        this.ledger = ledger;
    }

    /** A stream to a spare has opened. */
    void open() {
        try (SequenceMemory empty = stage.openSequence()) {
            shape = empty.shape();
        }
        queue.open();
        snapshots.begin();
    }

    void close() {
        queue.close();
    }

    void take(KvMessage.Window window) {
        queue.take(window);
    }

    void forget(long session) {
        queue.forget(session);
        snapshots.forget(session);
    }

    /** Call it after the ledger has the new positions. */
    void grown(long session, long parent) {
        if (session != 0) { // The canary needs no backup.
            queue.grown(session, parent, ledger.confirmed(session), ledger.length(session), System.nanoTime());
        }
    }

    /** @param order in which the kernels here add numbers */
    Batch next(Command.ExecuteTask task, String order, long mostBytes) {
        if (!(shape instanceof CacheShape known)) {
            return new Batch(List.of(), false);
        }
        var frames = new ArrayList<Frame>();
        long now = System.nanoTime();
        int used = 0;
        while (used * Math.max(FRAME_BYTES, known.pageBytes()) < mostBytes
                && queue.next(from -> frameEnd(known, from), now) instanceof KvBackupQueue.Item item) {
            frames.add(
                    switch (item) {
                        case KvBackupQueue.Begin(long session, long parent, int shared) ->
                            new KvMessage.BeginBackup(
                                            task.pipeline(),
                                            task.infoHash(),
                                            task.layers(),
                                            order,
                                            session,
                                            parent,
                                            shared)
                                    .toFrame();
                        case KvBackupQueue.Release(long session) ->
                            new BatchFrame.Release(task.pipeline(), 0, List.of(session));
                        case KvBackupQueue.Pages pages ->
                            new KvCacheFrame.KeyValues(
                                    task.pipeline(),
                                    task.infoHash(),
                                    task.layers(),
                                    pages.session(),
                                    pages.from(),
                                    pages.to() - pages.from(),
                                    order,
                                    copyOut(known, pages, used++));
                    });
        }
        LongToIntFunction backedUp = session ->
                Math.min(ledger.confirmed(session), known.pageBytes() == 0 ? Integer.MAX_VALUE : queue.sent(session));
        if (used == 0
                && known.needsSnapshots()
                && snapshots.next(task, order, sequences, backedUp) instanceof Frame part) {
            frames.add(part);
        }
        return new Batch(frames, queue.isBusy(now));
    }

    private static int frameEnd(CacheShape shape, int from) {
        if (shape.pageBytes() == 0
                || KeyValuePages.sealedBytes(shape, CacheShape.PAGE_POSITIONS) > KvCacheFrame.KeyValues.MAX_BYTES) {
            return from;
        }
        return from + (int) Math.max(1, FRAME_BYTES / shape.pageBytes()) * CacheShape.PAGE_POSITIONS;
    }

    private ByteBuffer copyOut(CacheShape known, KvBackupQueue.Pages which, int buffer) {
        if (buffer == buffers.size()) {
            buffers.add(
                    Arena.ofAuto().allocate(KeyValuePages.HEADER_BYTES + Math.max(FRAME_BYTES, known.pageBytes()), 64));
        }
        int positions = which.to() - which.from();
        var pages = KeyValuePages.in(
                buffers.get(buffer).asSlice(0, KeyValuePages.sealedBytes(known, positions)),
                known,
                which.from(),
                positions);
        Objects.requireNonNull(sequences.get(which.session())).copyTo(pages);
        return pages.sealed().asByteBuffer();
    }
}
