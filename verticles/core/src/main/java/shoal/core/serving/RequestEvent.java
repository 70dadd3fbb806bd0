package shoal.core.serving;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.StopReason;
import shoal.core.audit.Receipt;
import shoal.core.scheduling.SchedulerEffect;

/** What becomes of a {@link Request}. Exactly one {@link End} comes, and nothing after it. */
public sealed interface RequestEvent {
    /** The request has a place. One that is refused gets only {@link Failed}. */
    record Accepted(Pipeline through) implements RequestEvent {}

    /** It waits for the stages under this session; a redo has another. */
    record Queued(long session) implements RequestEvent {}

    /** Its first micro-batch is sent. */
    record Started() implements RequestEvent {}

    /** As {@link SchedulerEffect.PromptPrefilled}. */
    record PromptPrefilled(int cached, List<SessionToken> scores) implements RequestEvent {}

    /**
     * The client may have this token: it is sampled, audited and journalled as far as the request needs that.
     *
     * @param index among the answer's tokens
     * @param provenance of the answer up to here
     */
    record Token(int index, ChosenToken token, Provenance provenance) implements RequestEvent {}

    /** Its pipeline has stopped, and it waits for another. */
    record Interrupted(String why) implements RequestEvent {}

    /** It goes on through this pipeline. */
    record Resumed(Pipeline through, Provenance provenance) implements RequestEvent {}

    /** The last event. */
    sealed interface End extends RequestEvent {}

    /**
     * @param through the pipeline that computed the last token
     * @param recoveries how often other machines took over
     * @param receipt to be signed; null unless the request wants one
     */
    record Finished(
            StopReason reason,
            Pipeline through,
            Provenance provenance,
            int recoveries,
            @Nullable Receipt receipt) implements End {}

    record Embedded(List<float[]> vectors) implements End {}

    /** @param code {@link ErrorCode#NOT_READY} if another coordinator may go on with the request */
    record Failed(ErrorCode code, String message) implements End {}
}
