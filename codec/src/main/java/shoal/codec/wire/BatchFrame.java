package shoal.codec.wire;

import static shoal.codec.base.Bounds.requireRange;
import static shoal.codec.base.Bounds.requireText;

import java.nio.ByteBuffer;
import java.util.List;
import shoal.codec.base.Epoch;

/** A frame of micro-batches on their way through the stages, or of their audits and groups. */
public sealed interface BatchFrame extends Frame {
    /** Token ids from the coordinator to the first stage, slice after slice. */
    record TokenBatch(BatchHead head, List<Integer> tokens) implements BatchFrame, ToStage {
        public TokenBatch {
            requireRange("stage", head.stage(), 0, 0);
            requireRange("tokens", tokens.size(), head.tokenCount(), head.tokenCount());
            tokens = List.copyOf(tokens);
        }
    }

    /**
     * What one stage hands to the next. Its payload is a header of 32 bytes, the slices, the busy times and the values. The header:
     * pipeline (8), epoch (4), micro-batch (4), stage (2), last stage (2), slices (2), busy times (2), hidden size (4), activation
     * type (2), tokens (2). The values: token count × hidden size, little-endian, row-major.
     *
     * @param busyMicros how long each stage before computed, in order; rounded as the wire rounds them
     */
    record Activation(
            BatchHead head, ActivationType activationType, int hiddenSize, List<Integer> busyMicros, ByteBuffer values)
            implements BatchFrame, ToStage {
        public static final int HEADER_BYTES = 32;
        public static final int MAX_POSITION = 1 << 27;
        public static final int MAX_HIDDEN = 1 << 17;
        public static final int MAX_VALUES_BYTES = 64 * 1024 * 1024;

        public Activation {
            requireRange("hidden size", hiddenSize, 1, MAX_HIDDEN);
            if (!activationType.fits(hiddenSize)) {
                throw new IllegalArgumentException("hidden size is " + hiddenSize + ", for " + activationType
                        + " only multiples of " + ActivationType.BLOCK + " are allowed");
            }
            busyMicros = roundedTimes(busyMicros);
            long size = (long) head.tokenCount() * activationType.sizeBytes(hiddenSize);
            requireRange("values", values.remaining(), size, size);
            requireRange("values", size, 1, MAX_VALUES_BYTES);
        }
    }

    private static List<Integer> roundedTimes(List<Integer> busyMicros) {
        requireRange("busy times", busyMicros.size(), 0, GenerationFrame.GenerationStarted.MAX_STAGES);
        return busyMicros.stream().map(BusyTimeEncoding::rounded).toList();
    }

    /**
     * A micro-batch has passed its last stage, which tells the coordinator what it chose; nothing for the part of a prompt.
     *
     * @param busyMicros how long each stage computed that it passed, in order; rounded as the wire rounds them
     * @param guesses of the draft block, only for slices that asked for them
     */
    record TokensSampled(
            long pipeline,
            Epoch epoch,
            int microBatch,
            List<Integer> busyMicros,
            List<SessionToken> tokens,
            List<DraftedTokens> guesses)
            implements BatchFrame, FromStage {
        public static final int MAX_TOKENS = 1024;

        public TokensSampled {
            busyMicros = roundedTimes(busyMicros);
            requireRange("guesses", guesses.size(), 0, Slice.MAX_SLICES);
            guesses = List.copyOf(guesses);
            requireRange("tokens", tokens.size(), 0, MAX_TOKENS);
            tokens = List.copyOf(tokens);
        }

        public TokensSampled(
                long pipeline, Epoch epoch, int microBatch, List<Integer> busyMicros, List<SessionToken> tokens) {
            this(pipeline, epoch, microBatch, busyMicros, tokens, List.of());
        }
    }

    /**
     * How the tokens of a sequence are to be chosen. From the coordinator through all stages to the last one, so that it is there before
     * the first activations are.
     *
     * @param stage the receiver's index in the pipeline; every stage but the last forwards it
     * @param promptSize how many tokens of the sequence were not generated
     * @param state with which the next token is to be chosen
     */
    record OpenSequence(
            long pipeline, Epoch epoch, int stage, long session, int promptSize, SamplingState state, Sampling sampling)
            implements BatchFrame, ToStage {
        public OpenSequence {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
            requireRange("prompt size", promptSize, 0, Activation.MAX_POSITION);
        }

        /** As it goes on to the next stage. */
        public OpenSequence next() {
            return new OpenSequence(pipeline, epoch, stage + 1, session, promptSize, state, sampling);
        }
    }

    /**
     * Tokens of a sequence, behind {@link OpenSequence} on the same way, where sampling looks back at them. The last stage adds those
     * that it samples.
     *
     * @param stage the receiver's index in the pipeline; every stage but the last forwards it
     * @param firstPosition of the first token in its sequence, from 0; what was known from there on is replaced
     */
    record SequenceTokens(long pipeline, Epoch epoch, int stage, long session, int firstPosition, List<Integer> tokens)
            implements BatchFrame, ToStage {
        public SequenceTokens {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
            requireRange("first position", firstPosition, 0, Activation.MAX_POSITION);
            requireRange("tokens", tokens.size(), 1, BatchHead.MAX_TOKENS);
            tokens = List.copyOf(tokens);
        }

        /** As it goes on to the next stage. */
        public SequenceTokens next() {
            return new SequenceTokens(pipeline, epoch, stage + 1, session, firstPosition, tokens);
        }
    }

    /**
     * The coordinator asks a stage to send once more what it sent of these slices, to a stage that took over behind it. The head's stage is
     * that has logged it; the ones behind, up to the last stage, work on it. Nothing is sampled.
     */
    record Replay(BatchHead head) implements BatchFrame, ToStage {
        public Replay {
            requireRange(
                    "last stage", head.lastStage(), head.stage() + 1, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
        }
    }

    /**
     * Sequences that are no longer needed; from the coordinator to each stage.
     *
     * @param beforeMicroBatch a sequence that a micro-batch of this number or a later one has touched is kept
     */
    record Release(long pipeline, int beforeMicroBatch, List<Long> sessions) implements BatchFrame, ToStage {
        public static final int MAX_SESSIONS = 1024;

        public Release {
            requireRange("sessions", sessions.size(), 1, MAX_SESSIONS);
            sessions = List.copyOf(sessions);
        }
    }

    /** A stage sends this back to the coordinator unchanged, once it has all that came before it on the stream. */
    record Barrier(long pipeline, Epoch epoch, int stage, int number) implements BatchFrame, ToStage, FromStage {
        public Barrier {
            requireRange("stage", stage, 0, GenerationFrame.GenerationStarted.MAX_STAGES - 1);
        }
    }

    /** A stage has unfinished work of this pipeline, and its node is making progress. */
    record Computing(long pipeline, Epoch epoch) implements BatchFrame, FromStage {}

    /**
     * Asks a node to export spans for the work that its stages have done on a sequence since the last such
     * frame. It follows the work, so that the token path carries no trace context.
     *
     * @param withDecode false at the first token, when only the prefill is complete
     */
    record ExportSpans(long pipeline, long session, TraceContext parent, boolean withDecode)
            implements BatchFrame, ToStage {}

    /**
     * A stage could not do a micro-batch; to the coordinator. {@link ErrorCode#NOT_FOUND}: it lacks earlier positions of the sessions,
     * which are to be computed again. {@link ErrorCode#LOST}: the next stage is gone.
     *
     * @param sessions those that must not go on; of the micro-batch's others nothing was computed either
     */
    record StageFailed(long pipeline, Epoch epoch, int microBatch, List<Long> sessions, ErrorCode code, String message)
            implements BatchFrame, FromStage {
        public StageFailed {
            requireRange("sessions", sessions.size(), 0, Slice.MAX_SLICES);
            requireText("message", message, MAX_TEXT_BYTES);
            sessions = List.copyOf(sessions);
        }
    }

    /** A question or an answer that sets up tensor parallelism, as {@code shoal.codec.group.GroupCodec} writes it. */
    record Group(ByteBuffer message) implements BatchFrame {
        public static final int MAX_BYTES = 1 << 20;

        public Group {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }

    /** A question or an answer about a stage's work, as {@code shoal.core.audit.AuditCodec} writes it. */
    record Audit(ByteBuffer message) implements BatchFrame {
        public static final int MAX_BYTES = 16 << 20;

        public Audit {
            requireRange("bytes of a message", message.remaining(), 1, MAX_BYTES);
        }
    }
}
