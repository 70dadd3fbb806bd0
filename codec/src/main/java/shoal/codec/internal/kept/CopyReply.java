package shoal.codec.internal.kept;

import org.jspecify.annotations.Nullable;

/** The reply to a {@link CopyMessage}. All but {@link Taken} say what the replying machine has instead. */
public sealed interface CopyReply {
    record Taken() implements CopyReply {}

    /** The machine has no such answer, or none that the delta continues. It needs a snapshot. */
    record Unknown() implements CopyReply {}

    /** The machine has the answer, but the asking one may not see its text. */
    record Withheld() implements CopyReply {}

    record Stopped() implements CopyReply {}

    /** @param copy null if the asking machine needs none or may have none, and from Shoal 0.5 */
    record Whole(CopyMessage.@Nullable Push copy) implements CopyReply {}

    /**
     * @param reach the length of its text, or -1 after a failure
     * @param follows whether it has just heard from a writer
     */
    record Unfinished(int term, int reach, boolean writes, boolean follows) implements CopyReply {}
}
