package shoal.core.kept;

import org.jspecify.annotations.Nullable;

/** The reply to a {@link AnswerReplicationRequest}. All but {@link Taken} say what the replying machine has instead. */
public sealed interface AnswerReplicationReply {
    record Taken() implements AnswerReplicationReply {}

    /** The machine has no such answer, or none that the delta continues. It needs a snapshot. */
    record Unknown() implements AnswerReplicationReply {}

    /** The machine has the answer, but the asking one may not see its text. */
    record Withheld() implements AnswerReplicationReply {}

    record Stopped() implements AnswerReplicationReply {}

    /** @param copy null if the asking machine needs none or may have none */
    record Whole(AnswerReplicationRequest.@Nullable Push copy) implements AnswerReplicationReply {}

    /**
     * @param reach the length of its text, or -1 after a failure
     * @param follows whether it has just heard from a writer
     */
    record Unfinished(int term, int reach, boolean writes, boolean follows) implements AnswerReplicationReply {}
}
