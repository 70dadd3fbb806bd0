package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;

/** A frame of KV backups, kept prefixes or remote prefill. */
public sealed interface KvCacheFrame extends Frame {
    /**
     * Keys and values of some of a sequence's positions, as the stage that computed them has them; to a node that stands by for the stage.
     * They are final: the sequence has gone on behind them.
     *
     * @param shard pieces root of the file that the layers are of
     * @param layers of the stage that sends them
     * @param firstPosition of a page
     * @param positions how many they are, whole pages
     * @param order in which the sender's kernels add numbers; of others they are no use
     * @param pages as {@code shoal.bridge.kernel.KeyValuePages} seals them
     */
    record KeyValues(
            long pipeline,
            Hash256 shard,
            LayerRange layers,
            long session,
            int firstPosition,
            int positions,
            String order,
            ByteBuffer pages)
            implements KvCacheFrame, ToStage {
        public static final int MAX_BYTES = 16 * 1024 * 1024;
        public static final int MAX_ORDER_BYTES = 256;

        public KeyValues {
            requireRange("first position", firstPosition, 0, BatchFrame.Activation.MAX_POSITION);
            requireRange("positions", positions, 1, BatchFrame.Activation.MAX_POSITION - firstPosition);
            requireText("order", order, MAX_ORDER_BYTES);
            requireRange("bytes of pages", pages.remaining(), 1, MAX_BYTES);
        }

        /** The position behind the last one. */
        public int end() {
            return firstPosition + positions;
        }
    }

    /**
     * A part of a snapshot, for a node that stands by. Parts come in order, after the {@link KeyValues} of all earlier positions.
     *
     * @param length of the sequence when the snapshot was taken
     * @param size of the whole snapshot in bytes
     * @param offset of this part in it
     */
    record SnapshotPart(
            long pipeline,
            Hash256 shard,
            LayerRange layers,
            long session,
            int length,
            long size,
            long offset,
            String order,
            ByteBuffer bytes)
            implements KvCacheFrame, ToStage {
        public static final int MAX_BYTES = 1 << 20;

        public SnapshotPart {
            requireRange("length", length, 1, BatchFrame.Activation.MAX_POSITION);
            requireRange("bytes of a part", bytes.remaining(), 1, MAX_BYTES);
            requireRange("size of a snapshot", size, bytes.remaining(), 1L << 40);
            requireRange("offset", offset, 0, size - bytes.remaining());
            requireText("order", order, KeyValues.MAX_ORDER_BYTES);
        }
    }

    /** The next bytes of frames that a stage sends to its spare in small parts. */
    record CopySlice(ByteBuffer bytes) implements KvCacheFrame {
        public static final int MAX_BYTES = 1 << 20;
    }

    /** The spare has got the next {@link CopySlice}. */
    record SliceTaken() implements KvCacheFrame {}

    /**
     * The coordinator names to a stage the node that stands by for it, which gets copies of its keys and values while there is nothing
     * better to do.
     *
     * @param to null to stop
     */
    record CopyTo(
            long pipeline, Epoch epoch, int stage, @Nullable Contact to) implements KvCacheFrame, ToStage {
        public CopyTo {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
        }
    }

    /** One {@code shoal.core.prefix.PrefixMessage}. */
    record Prefix(ByteBuffer message) implements KvCacheFrame {
        public static final int MAX_BYTES = 3 << 20;

        public Prefix {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** One {@code shoal.core.prefix.PrefillMessage}. */
    record Prefill(ByteBuffer message) implements KvCacheFrame {
        public static final int MAX_BYTES = 5 << 20;

        public Prefill {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }
}
