package shoal.core.scheduling;

import java.util.List;
import shoal.codec.base.Epoch;
import shoal.codec.wire.BatchFrame;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.SessionToken;
import shoal.codec.wire.StopReason;
import shoal.codec.wire.TokenLogprob;

/** What the {@link Scheduler} asks of its driver. */
public sealed interface SchedulerEffect {
    /** Send work or sampling parameters to the first stage. */
    record Send(Frame frame) implements SchedulerEffect {}

    /** Ask the stage that the frame names to replay its log. */
    record SendAgain(BatchFrame.Replay replay) implements SchedulerEffect {}

    /** Send a release to every stage. */
    record Release(BatchFrame.Release release) implements SchedulerEffect {}

    /**
     * Comes once, before a generation's first token, if its prompt is scored or begins in the prefix cache.
     *
     * @param cached first tokens of the prompt whose keys and values were reused
     * @param scores of each token of the prompt but the first, if they were asked for
     */
    record PromptPrefilled(long session, int cached, List<SessionToken> scores) implements SchedulerEffect {}

    /**
     * Ask for draft tokens, if {@link Scheduler#withDraftModel} or {@link Scheduler#draftingFrom} applies. The driver must answer with
     * {@link SchedulerInput.Proposed}.
     *
     * @param line a tag that the answer repeats
     * @param sure how many of the tokens are verified
     * @param most how many tokens the draft model is to add; 0 to ask only for those that a grammar forces
     */
    record Draft(long session, int line, List<Integer> tokens, int sure, int most, Sampling sampling)
            implements SchedulerEffect {}

    /** Deliver one more token to the client. */
    record Emit(long session, int token, float logProbability, List<TokenLogprob> top, SamplingState state)
            implements SchedulerEffect {}

    record Finish(long session, StopReason reason) implements SchedulerEffect {}

    record Fail(long session, ErrorCode code, String message) implements SchedulerEffect {}

    /** Stages of this epoch are ready, and a token has passed all of them. */
    record Proven(Epoch epoch) implements SchedulerEffect {}

    /** The stages of this epoch misbehave, so a new pipeline is needed. */
    record Trouble(Epoch epoch, String message) implements SchedulerEffect {}
}
