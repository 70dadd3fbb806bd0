package shoal.core.scheduling;

/** A scheduler's counters, which add up over a model's pipelines. */
public record SchedulerCounters(long reused, long drafted, long accepted) {
    public static final SchedulerCounters NONE = new SchedulerCounters(0, 0, 0);

    public SchedulerCounters plus(Scheduler more) {
        return new SchedulerCounters(
                reused + more.reusedPositions(), drafted + more.draftedTokens(), accepted + more.acceptedTokens());
    }
}
