package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.expert.ExpertCounts;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertUse;

/** A frame of expert offloading. */
public sealed interface ExpertFrame extends Frame {
    /**
     * From a coordinator to a stage that has sent an {@link ExpertReport}, which answers with another.
     *
     * @param announced experts to prefetch, the likeliest first
     * @param finished a session whose usage is wanted; 0 for none
     */
    record ExpertWish(long pipeline, Epoch epoch, int stage, List<ExpertId> announced, long finished)
            implements ExpertFrame, ToStage {
        public ExpertWish {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
            requireRange("experts", announced.size(), 0, ExpertReport.MAX_EXPERTS);
            announced = List.copyOf(announced);
        }
    }

    /**
     * From a stage that pages experts to a coordinator.
     *
     * @param resumed sessions that were told {@link ErrorCode#WAITING}, and whose experts have come
     * @param usage of the session {@code finished}, the most used first
     */
    record ExpertReport(
            long pipeline,
            Epoch epoch,
            int stage,
            ExpertCounts counts,
            List<Long> resumed,
            long finished,
            List<ExpertUse> usage)
            implements ExpertFrame, FromStage {
        public static final int MAX_EXPERTS = 8192;

        public ExpertReport {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
            requireRange("sessions", resumed.size(), 0, Slice.MAX_SLICES);
            requireRange("experts", usage.size(), 0, MAX_EXPERTS);
            resumed = List.copyOf(resumed);
            usage = List.copyOf(usage);
        }
    }

    /** Asks for {@link ExpertsHeld} now and at every change. It may be sent again, to see whether the peer still answers. */
    record FollowExperts(Hash256 piecesRoot, int pieceLength) implements ExpertFrame {}

    /**
     * One bit for each expert of the file, layer after layer, the lowest bit of a byte first.
     *
     * @param order of its sums; empty if it computes no experts for the reader
     */
    record ExpertsHeld(String order, ByteBuffer inMemory, ByteBuffer onDisk) implements ExpertFrame {
        public static final int MAX_BITS_BYTES = 128 << 10;

        public ExpertsHeld {
            requireText("order", order, MAX_TEXT_BYTES);
            requireRange("bytes of experts in memory", inMemory.remaining(), 0, MAX_BITS_BYTES);
            requireRange("bytes of experts on disk", onDisk.remaining(), 0, MAX_BITS_BYTES);
        }
    }

    /** Asks for one expert, on a stream of its own. */
    record RequestExpert(Hash256 piecesRoot, int layer, int expert) implements ExpertFrame {}

    /** The next bytes of an expert's parts, each between the margins that prove it. */
    record ExpertData(boolean fromMemory, ByteBuffer bytes) implements ExpertFrame {
        public static final int MAX_BYTES = 256 << 10;

        public ExpertData {
            requireRange("bytes of an expert", bytes.remaining(), 1, MAX_BYTES);
        }
    }

    /** Asks the followed peer to compute an expert. @param rows little-endian F32 */
    record RunExpert(int number, int layer, int expert, ByteBuffer rows) implements ExpertFrame {
        public static final int MAX_BYTES = 2 << 20;

        public RunExpert {
            requireRange("bytes of rows", rows.remaining(), Float.BYTES, MAX_BYTES);
            requireRange("bytes after the last value", rows.remaining() % Float.BYTES, 0, 0);
        }
    }

    /** @param rows as many bytes as were sent, or none if the peer declines */
    record ExpertResult(int number, ByteBuffer rows) implements ExpertFrame {
        public ExpertResult {
            requireRange("bytes of rows", rows.remaining(), 0, RunExpert.MAX_BYTES);
        }
    }
}
