package shoal.core.kept;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** An event that an {@link AnswerCopy} handles. */
public sealed interface AnswerCopyInput {
    /** A client has asked this machine, which becomes the first writer. */
    record Begin() implements AnswerCopyInput {}

    record Wrote(AnswerTranscript.Growth growth) implements AnswerCopyInput {}

    record Ended(AnswerTranscript.End end) implements AnswerCopyInput {}

    /** Forgets the text. The replica stays, so that no late request or copy begins the answer again. */
    record Stop() implements AnswerCopyInput {}

    /** The replica has been taken off its machine. Nothing happens afterwards. */
    record Dropped() implements AnswerCopyInput {}

    /** A standby has connected, which may lack the whole answer. {@link AnswerCopyEffect.Copied} follows in any case. */
    record Resend() implements AnswerCopyInput {}

    /** Answers {@link AnswerCopyEffect.FindStandbys}. */
    record Standbys(List<NodeId> connected) implements AnswerCopyInput {}

    /** Its effects end with one {@link AnswerCopyEffect.Respond}. */
    record Received(NodeId from, AnswerReplicationRequest message) implements AnswerCopyInput {}

    /** @param reply null if the message was refused, or its connection has broken */
    record Replied(long call, @Nullable AnswerReplicationReply reply) implements AnswerCopyInput {}

    record Tick() implements AnswerCopyInput {}
}
