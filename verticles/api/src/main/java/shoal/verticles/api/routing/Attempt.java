package shoal.verticles.api.routing;

/** One coordinator's work on a job. */
interface Attempt {
    /** As {@link Local.FinishGeneration}. */
    void finish();

    /** Withdraws the job. Nothing more is heard of it. */
    void stop();
}
