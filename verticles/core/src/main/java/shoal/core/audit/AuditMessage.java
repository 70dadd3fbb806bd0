package shoal.core.audit;

import static shoal.codec.base.Bounds.requireRange;

import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.Hash256;
import shoal.codec.base.MalformedException;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Overlays;

/** What travels in a {@link BatchFrame.Audit}: a coordinator's question, or the answer to it. */
public sealed interface AuditMessage {
    /** Rows in one message. An auditor computes them as one batch. */
    int MAX_ROWS = 64;

    int MAX_ROW_BYTES = 4 << 20;

    /** How many rows of this size one message takes. */
    static int rowsAtOnce(int rowBytes) {
        return Math.clamp(MAX_ROW_BYTES / rowBytes, 1, MAX_ROWS);
    }

    /** The node's stages of this pipeline are to keep transcripts from now on. @param rows whether they keep their input too */
    record Transcribe(long pipeline, boolean rows) implements AuditMessage {}

    /** Takes {@link Transcribe} back.  */
    record StopTranscribing(long pipeline) implements AuditMessage {}

    /** Asks a stage to sign what it did for a sequence's first positions. */
    record AskClaim(long pipeline, int stage, long session, int length) implements AuditMessage {
        public AskClaim {
            requireRange("positions", length, 1, BatchFrame.Activation.MAX_POSITION);
        }
    }

    /** Asks a stage for the input that it got. */
    record AskRows(long pipeline, int stage, long session, int first, int count) implements AuditMessage {
        public AskRows {
            requireRange("first position", first, 0, BatchFrame.Activation.MAX_POSITION);
            requireRange("rows", count, 1, MAX_ROWS);
        }
    }

    /**
     * Asks an auditor for its own claim. It is not told the stage's result, so it cannot agree without computing.
     *
     * @param fileName with the size, what it needs to fetch the layers
     * @param before the chain of the rows before the first one. Unless that is position 0, the auditor must have computed them
     */
    record Recompute(
            StageSetup setup,
            String fileName,
            long fileSize,
            @Nullable Choosing choosing,
            int first,
            Hash256 before,
            ByteBuffer rows,
            Hash256 weights,
            Overlays overlays)
            implements AuditMessage {
        public Recompute {
            if (!overlays.identity(weights).equals(setup.file())) {
                throw new MalformedException("the weights and overlays are not those that the stage's set-up names");
            }
            Bounds.requireText("file name", fileName, Frame.MAX_TEXT_BYTES);
            requireRange("file size", fileSize, 0, Long.MAX_VALUE);
            requireRange("first position", first, 0, BatchFrame.Activation.MAX_POSITION);
            requireRange("bytes of rows", rows.remaining(), 1, MAX_ROW_BYTES);
        }
    }

    /** All verdicts of the sender that stand. They replace those that it sent before. */
    record Verdicts(List<Verdict> verdicts) implements AuditMessage {
        public static final int MAX = 1024;

        public Verdicts {
            requireRange("verdicts", verdicts.size(), 0, MAX);
            verdicts = List.copyOf(verdicts);
        }
    }

    /** Answers {@link Transcribe}, {@link StopTranscribing} and {@link Verdicts}. */
    record Noted() implements AuditMessage {}

    /** Answers {@link AskClaim} and {@link Recompute}. */
    record Claimed(SignedClaim claim) implements AuditMessage {}

    /** Answers {@link AskRows}. */
    record Rows(ByteBuffer rows) implements AuditMessage {
        public Rows {
            requireRange("bytes of rows", rows.remaining(), 1, MAX_ROW_BYTES);
        }
    }
}
