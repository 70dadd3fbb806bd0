package shoal.core.kept;

import shoal.codec.base.NodeId;

/** An action that an {@link AnswerCopy} asks its driver for. */
public sealed interface AnswerCopyEffect {
    /** Generates the rest of the transcript. @param isTakeover false at the client's own request */
    record StartWriting(boolean isTakeover) implements AnswerCopyEffect {}

    record StopWriting() implements AnswerCopyEffect {}

    /** The transcript has grown or ended. */
    record Changed() implements AnswerCopyEffect {}

    /** What listeners have heard will not be continued here, so they must ask again. */
    record HangUp() implements AnswerCopyEffect {}

    /** Asks which machines that may coordinate are connected. */
    record FindStandbys() implements AnswerCopyEffect {}

    /** The call lasts until its reply, the end of its connection, or {@link Abandon}. */
    record Send(long call, NodeId to, AnswerReplicationRequest message) implements AnswerCopyEffect {}

    record Abandon(long call) implements AnswerCopyEffect {}

    record Respond(AnswerReplicationReply reply) implements AnswerCopyEffect {}

    /** This machine has nothing more to send: the standbys have the answer's end, or are given up. */
    record Copied() implements AnswerCopyEffect {}

    /** Another machine has a better transcript, and will not send it. Clients are to be handed on. */
    record Drop() implements AnswerCopyEffect {}
}
