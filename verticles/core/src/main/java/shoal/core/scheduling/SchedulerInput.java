package shoal.core.scheduling;

import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.codec.base.Epoch;
import shoal.codec.wire.BatchFrame;
import shoal.core.draft.Proposal;

/** An event for the {@link Scheduler}. */
public sealed interface SchedulerInput {
    record Submit(SchedulerRequest request) implements SchedulerInput {}

    /**
     * A request for which the stages must see every row. It uses no KV backups, and shares a prefix only with
     * other such requests.
     */
    record SubmitTranscribed(SchedulerRequest request) implements SchedulerInput {}

    /** A request that other stages have accepted. If it is too long for these, it waits for stages with more room. */
    record TakeOver(SchedulerRequest request, boolean transcribed) implements SchedulerInput {}

    /** The work on the next pipeline has made progress. */
    record Advanced() implements SchedulerInput {}

    /** A stage is still at work on a micro-batch. */
    record Computing() implements SchedulerInput {}

    /** The prefix cache may hold wrong values, and must be dropped. */
    record DropKept() implements SchedulerInput {}

    /**
     * The stages are ready under a newer epoch.
     *
     * @param pages the KV pages that the stage with the least room can hold
     * @param fresh the stages that know nothing of earlier sequences
     * @param copies the KV backups that the fresh stages hold
     * @param tried whether a canary has just passed; otherwise one is sent before any new work
     */
    record Ready(
            Epoch epoch,
            int stages,
            int pages,
            Set<Integer> fresh,
            Map<Integer, CopiedPages> copies,
            boolean tried,
            StageTraits traits)
            implements SchedulerInput {
        public Ready(
                Epoch epoch,
                int stages,
                int pages,
                Set<Integer> fresh,
                Map<Integer, CopiedPages> copies,
                boolean tried) {
            this(epoch, stages, pages, fresh, copies, tried, StageTraits.PLAIN);
        }
    }

    /** A stage, or the link to it, is gone. */
    record Lost(String message) implements SchedulerInput {}

    record Done(BatchFrame.TokensSampled result) implements SchedulerInput {}

    record Failed(BatchFrame.StageFailed failure) implements SchedulerInput {}

    /** The experts of a sequence that a stage has set aside have come. */
    record Resume(long session) implements SchedulerInput {}

    /** The client has gone. */
    record Cancel(long session) implements SchedulerInput {}

    /** The answer to a {@link SchedulerEffect.Draft}; it may be empty. */
    record Proposed(long session, int line, List<Proposal> proposals) implements SchedulerInput {}

    record Tick() implements SchedulerInput {}
}
