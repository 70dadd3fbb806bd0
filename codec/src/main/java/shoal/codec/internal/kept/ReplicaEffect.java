package shoal.codec.internal.kept;

import shoal.codec.base.NodeId;

/** What an {@link AnswerReplica} wants. */
public sealed interface ReplicaEffect {
    /** Generates the rest of the transcript. @param isTakeover false at the client's own request */
    record StartWriting(boolean isTakeover) implements ReplicaEffect {}

    record StopWriting() implements ReplicaEffect {}

    /** The transcript has grown or ended. */
    record Changed() implements ReplicaEffect {}

    /** What listeners have heard will not be continued here, so they must ask again. */
    record HangUp() implements ReplicaEffect {}

    /** Asks which machines that may coordinate are connected. */
    record FindStandbys() implements ReplicaEffect {}

    /** The call lasts until its reply, the end of its connection, or {@link Abandon}. */
    record Send(long call, NodeId to, CopyMessage message) implements ReplicaEffect {}

    record Abandon(long call) implements ReplicaEffect {}

    record Respond(CopyReply reply) implements ReplicaEffect {}

    /** This machine has nothing more to send: the standbys have the answer's end, or are given up. */
    record Copied() implements ReplicaEffect {}

    /** Another machine has a better transcript, and will not send it. Clients are to be handed on. */
    record Drop() implements ReplicaEffect {}
}
