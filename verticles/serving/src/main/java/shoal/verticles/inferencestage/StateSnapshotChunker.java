package shoal.verticles.inferencestage;

import java.nio.ByteBuffer;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongToIntFunction;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.command.Command;
import shoal.codec.wire.KvCacheFrame;
import shoal.core.scheduling.SnapshotPlan;

/**
 * Cuts the latest checkpoints of a stage's sequences into parts for the node that stands by. It copies out one snapshot at a time,
 * because the sequence may drop it before the last part has left. On the computing thread alone.
 */
final class StateSnapshotChunker {
    private final Map<Long, Integer> sent = new HashMap<>();
    private ByteBuffer part = ByteBuffer.allocate(0);
    private @Nullable StateSnapshotBuffer leaving;
    private long session;

    /** Another node stands by, which has nothing yet. */
    void begin() {
        sent.clear();
        endTransfer();
    }

    void forget(long over) {
        sent.remove(over);
        if (over == session) {
            endTransfer();
        }
    }

    /** The next part, valid until the next call; null if there is none. @param backedUp gives the positions whose pages the spare has */
    KvCacheFrame.@Nullable SnapshotPart next(
            Command.ExecuteTask task, String order, Map<Long, SequenceMemory> sequences, LongToIntFunction backedUp) {
        if (leaving == null) {
            beginTransfer(sequences, backedUp);
        }
        StateSnapshotBuffer from = leaving;
        if (from == null) {
            return null;
        }
        long offset = from.offset();
        ByteBuffer bytes = from.next(KvCacheFrame.SnapshotPart.MAX_BYTES).asByteBuffer();
        if (part.capacity() < bytes.remaining()) {
            part = ByteBuffer.allocateDirect(bytes.remaining());
        }
        var frame = new KvCacheFrame.SnapshotPart(
                task.pipeline(),
                task.infoHash(),
                task.layers(),
                session,
                from.length(),
                from.bytes().byteSize(),
                offset,
                order,
                part.clear().put(bytes).flip().slice());
        if (from.isThrough()) {
            endTransfer();
        }
        return frame;
    }

    /** Chooses the checkpoint that saves the most positions. */
    private void beginTransfer(Map<Long, SequenceMemory> sequences, LongToIntFunction backedUp) {
        SequenceMemory chosen = null;
        int most = 0;
        for (Map.Entry<Long, SequenceMemory> each : sequences.entrySet()) {
            for (int length : each.getValue().snapshots()) {
                int saved = length - sent.getOrDefault(each.getKey(), 0);
                if (length % SnapshotPlan.CHECKPOINT == 0
                        && length <= backedUp.applyAsInt(each.getKey())
                        && saved > most) {
                    most = saved;
                    session = each.getKey();
                    chosen = each.getValue();
                }
            }
        }
        if (chosen != null) {
            leaving = new StateSnapshotBuffer(
                    sent.merge(session, most, Integer::sum), chosen.shape().snapshotBytes());
            chosen.copySnapshotTo(leaving.length(), leaving.bytes());
        }
    }

    private void endTransfer() {
        if (leaving != null) {
            leaving.close();
            leaving = null;
        }
    }
}
