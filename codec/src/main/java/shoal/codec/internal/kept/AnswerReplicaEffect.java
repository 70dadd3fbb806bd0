package shoal.codec.internal.kept;

import shoal.codec.base.NodeId;

/** An action that an {@link AnswerReplica} asks its driver for. */
public sealed interface AnswerReplicaEffect {
    /** Generates the rest of the transcript. @param isTakeover false at the client's own request */
    record StartWriting(boolean isTakeover) implements AnswerReplicaEffect {}

    record StopWriting() implements AnswerReplicaEffect {}

    /** The transcript has grown or ended. */
    record Changed() implements AnswerReplicaEffect {}

    /** What listeners have heard will not be continued here, so they must ask again. */
    record HangUp() implements AnswerReplicaEffect {}

    /** Asks which machines that may coordinate are connected. */
    record FindStandbys() implements AnswerReplicaEffect {}

    /** The call lasts until its reply, the end of its connection, or {@link Abandon}. */
    record Send(long call, NodeId to, AnswerReplicationRequest message) implements AnswerReplicaEffect {}

    record Abandon(long call) implements AnswerReplicaEffect {}

    record Respond(AnswerReplicationReply reply) implements AnswerReplicaEffect {}

    /** This machine has nothing more to send: the standbys have the answer's end, or are given up. */
    record Copied() implements AnswerReplicaEffect {}

    /** Another machine has a better transcript, and will not send it. Clients are to be handed on. */
    record Drop() implements AnswerReplicaEffect {}
}
