package shoal.core.serving;

import java.util.List;
import java.util.Set;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Frame;
import shoal.codec.wire.KvCacheFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.core.audit.Checkpoints;
import shoal.core.audit.Choosing;
import shoal.core.scheduling.SchedulerEffect;

/** An action for the driver of an {@link Engine}. */
public sealed interface EngineEffect extends CoordinatorEffect {
    record Tell(long request, RequestEvent event) implements EngineEffect {}

    /** Give each stage its task. It is answered by {@link EngineInput.Joined} or {@link EngineInput.Unreachable}. */
    record Join(long engine, Pipeline pipeline, List<Command.ExecuteTask> tasks) implements EngineEffect {}

    /** Have a stage drop what it holds. */
    record CloseStage(NodeId node, Command.ExecuteTask task) implements EngineEffect {}

    /** A failure is answered by {@link EngineInput.Unreachable}. */
    record Send(long engine, Epoch epoch, NodeId node, Frame frame) implements EngineEffect {}

    /**
     * Asks for draft tokens.
     *
     * @param promptSize where the text that a grammar reads begins
     * @param running the sessions that may ask again
     */
    record Draft(long engine, SchedulerEffect.Draft wish, int promptSize, Set<Long> running, String scope)
            implements EngineEffect {}

    /** A stage that pages its experts has reported. */
    record Experts(ExpertFrame.ExpertReport report) implements EngineEffect {}

    /** A question about KV pages. It is answered by {@link EngineInput.KvReply}s: words of progress, and then one other frame. */
    record AskKv(long engine, long question, NodeId node, KvCacheFrame.Prefix frame) implements EngineEffect {}

    /** No further reply to this question is wanted. */
    record CancelKv(long engine, long question) implements EngineEffect {}

    record PurgePrefixes() implements EngineEffect {}

    /** Have the stages keep transcripts. It is answered by {@link EngineInput.AuditBegun}. */
    record BeginAudit(long engine, Pipeline pipeline, long session, boolean redo) implements EngineEffect {}

    /**
     * Have all stages sign their work, compare the claims, and audit some. It is answered by {@link EngineInput.Checked}.
     *
     * @param tokens the prompt, and the answer as far as the checkpoint reaches
     * @param start position of the first token that this session chose
     * @param states with which the tokens from there on were chosen, and the one after them
     */
    record Check(
            long engine,
            Pipeline pipeline,
            long session,
            Checkpoints.Effect.Check checkpoint,
            Sampling sampling,
            int promptSize,
            List<Integer> tokens,
            int start,
            List<SamplingState> states)
            implements EngineEffect {
        public SamplingState stateAt(int position) {
            return states.get(position - start);
        }

        public Choosing choosingFrom(int position) {
            return Choosing.of(sampling, promptSize, position, stateAt(position), tokens);
        }
    }

    /** No further check of this session will come. */
    record EndAudit(long session) implements EngineEffect {}

    /** One of these nodes is at fault, though nothing is proven. */
    record Doubt(List<NodeId> suspects, String why) implements EngineEffect {}

    /** Send a frame of the journal. */
    record Replicate(NodeId follower, Frame frame) implements EngineEffect {}

    record DropFollower(NodeId follower) implements EngineEffect {}

    /** A token has passed all stages of this epoch. */
    record Proven(Epoch epoch) implements EngineEffect {}

    /** The pipeline of this epoch does not work. */
    record Trouble(Epoch epoch, String why) implements EngineEffect {}

    /** A node computes much slower than it did. */
    record Slow(NodeId node) implements EngineEffect {}

    /** A node has worked for another coordinator under this term. */
    record Outranked(int term) implements EngineEffect {}

    /** A line for the log. */
    record Note(boolean warning, String text) implements EngineEffect {}
}
