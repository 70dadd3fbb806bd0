package shoal.core.serving;

import java.util.List;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.ConnectionFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.FromStage;
import shoal.core.scheduling.SchedulerInput;

/** What can happen to an {@link Engine}. */
public sealed interface EngineInput extends CoordinatorInput {
    record Submit(Request request) implements EngineInput {}

    record ImagesEncoded(long request, ImageRows rows) implements EngineInput {}

    /** The client wants no more than so many tokens, since a stop text has appeared. */
    record Enough(long request, int tokens) implements EngineInput {}

    /** The request ends with this error: its client has gone, or something outside the engine has failed. */
    record Abort(long request, ErrorCode code, String message) implements EngineInput {}

    /**
     * All requests go on through this pipeline.
     *
     * @param tried whether a canary has just passed it; otherwise one goes first
     */
    record Move(Pipeline to, boolean tried) implements EngineInput {}

    /** The pipeline has lost a stage, and requests wait for the next {@link Move}. */
    record Suspend(String why) implements EngineInput {}

    /** The work on the next pipeline has made progress, so what waits for it waits on. */
    record Advanced() implements EngineInput {}

    /** The connection to a peer is gone. */
    record Disconnected(NodeId peer, String why) implements EngineInput {}

    /** A node has died or is cut off. If it was a stage, a {@link Suspend} has come. */
    record Went(NodeId node) implements EngineInput {}

    /** Names each stage's spare, or null for none. The stages replicate their KV caches there. */
    record Spares(List<@Nullable Contact> spares) implements EngineInput {}

    /** {@link Surroundings#mayHaveInexactHelpers} may have changed, or is about to. */
    record HelpersChanged() implements EngineInput {}

    /** No later request may share a prefix with one that is over by now. */
    record DropCache() implements EngineInput {}

    /** The nodes' files of prefixes may rest on false results. */
    record PurgePrefixes() implements EngineInput {}

    /** Damaged weights have computed. Any answer may share a prefix with one that used them, so all end, and nothing is kept. */
    record Damaged(String message) implements EngineInput {}

    /** Audited answers are redone if this node computed for them; all of them for null. */
    record Invalidate(@Nullable NodeId node, String why) implements EngineInput {}

    /** The answer to {@link EngineEffect.BeginAudit}. */
    record AuditBegun(long session) implements EngineInput {}

    /** The answer to {@link EngineEffect.Check}. */
    record Checked(EngineEffect.Check check, CheckOutcome outcome) implements EngineInput {}

    /** A standby replicates the journal from now on. */
    record FollowerCame(NodeId follower) implements EngineInput {}

    record FollowerHeard(NodeId follower, long frames) implements EngineInput {}

    record FollowerLeft(NodeId follower) implements EngineInput {}

    /** All requests fail, and the stages may forget them. */
    record Close(ErrorCode code, String message) implements EngineInput {}

    record Tick() implements EngineInput {}

    /** It is meant for the engine of this number. A coordinator has a second engine while it tries a pipeline. */
    sealed interface Addressed extends EngineInput {
        long engine();
    }

    /** The answer to {@link EngineEffect.Join}. */
    record Joined(long engine, Epoch epoch, List<Result.TaskAccepted> stages) implements Addressed {}

    /** A stage has refused its task, or a frame could not be sent to it. */
    record Unreachable(long engine, Epoch epoch, String why) implements Addressed {}

    record Heard(NodeId sender, FromStage frame) implements Addressed {
        @Override
        public long engine() {
            return frame.pipeline();
        }
    }

    /** The coordinator's own code has failed to send this frame. */
    record Unsent(long engine, Frame frame, String message) implements Addressed {}

    /** The answer to {@link EngineEffect.Draft}. */
    record Drafted(long engine, SchedulerInput.Proposed guesses) implements Addressed {}

    /** To {@link EngineEffect.AskKv}. @param frame a {@link ConnectionFrame.Refused} also if the node cannot be reached */
    record KvReply(long engine, long question, Frame frame) implements Addressed {}
}
