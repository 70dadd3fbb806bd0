package shoal.verticles.api.routing;

/** One coordinator's attempt at a job. */
interface JobAttempt {
    /** As {@link Local.FinishGeneration}. */
    void finish();

    /** Withdraws the job. Nothing more is heard of it. */
    void stop();

    /** As {@link #stop} for a job that was accepted, and the journal forgets it, so that no client can resume it. */
    void discard();
}
