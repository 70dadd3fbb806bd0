package shoal.codec.internal.kept;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** An event that an {@link AnswerReplica} handles. */
public sealed interface AnswerReplicaInput {
    /** A client has asked this machine, which becomes the first writer. */
    record Begin() implements AnswerReplicaInput {}

    record Wrote(AnswerTranscript.Growth growth) implements AnswerReplicaInput {}

    record Ended(AnswerTranscript.End end) implements AnswerReplicaInput {}

    /** Forgets the text. The replica stays, so that no late request or copy begins the answer again. */
    record Stop() implements AnswerReplicaInput {}

    /** The replica has been taken off its machine. Nothing happens afterwards. */
    record Dropped() implements AnswerReplicaInput {}

    /** A standby has connected, which may lack the whole answer. {@link AnswerReplicaEffect.Copied} follows in any case. */
    record Resend() implements AnswerReplicaInput {}

    /** Answers {@link AnswerReplicaEffect.FindStandbys}. */
    record Standbys(List<NodeId> connected) implements AnswerReplicaInput {}

    /** Its effects end with one {@link AnswerReplicaEffect.Respond}. */
    record Received(NodeId from, AnswerReplicationRequest message) implements AnswerReplicaInput {}

    /** @param reply null if the message was refused, or its connection has broken */
    record Replied(long call, @Nullable AnswerReplicationReply reply) implements AnswerReplicaInput {}

    record Tick() implements AnswerReplicaInput {}
}
