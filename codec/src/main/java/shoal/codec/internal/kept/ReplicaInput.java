package shoal.codec.internal.kept;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** What can happen to an {@link AnswerReplica}. */
public sealed interface ReplicaInput {
    /** A client has asked this machine, which becomes the first writer. */
    record Begin() implements ReplicaInput {}

    record Wrote(Transcript.Growth growth) implements ReplicaInput {}

    record Ended(Transcript.End end) implements ReplicaInput {}

    /** Forgets the text. The replica stays, so that no late request or copy begins the answer again. */
    record Stop() implements ReplicaInput {}

    /** The replica has been taken off its machine. Nothing happens afterwards. */
    record Dropped() implements ReplicaInput {}

    /** A standby has connected, which may lack the whole answer. {@link ReplicaEffect.Copied} follows in any case. */
    record Resend() implements ReplicaInput {}

    /** Answers {@link ReplicaEffect.FindStandbys}. */
    record Standbys(List<NodeId> connected) implements ReplicaInput {}

    /** Its effects end with one {@link ReplicaEffect.Respond}. */
    record Received(NodeId from, CopyMessage message) implements ReplicaInput {}

    /** @param reply null if the message was refused, or its connection has broken */
    record Replied(long call, @Nullable CopyReply reply) implements ReplicaInput {}

    record Tick() implements ReplicaInput {}
}
