package shoal.library;

import java.util.List;
import java.util.concurrent.ExecutorService;

/** Computes replies and vectors, in this process or in a swarm. Its methods block, on the threads that it provides. */
interface Backend extends AutoCloseable {
    /** The threads for its work; {@link Jobs} owns them. */
    ExecutorService newThreads();

    /** Sends the reply's events to the job, and returns early once the job has failed. */
    Job.Ended generate(Request request, Job job);

    /** Returns early, with fewer vectors, once the job has failed. */
    List<float[]> embed(List<String> texts, boolean truncates, Job job);

    /** Called once, when none of its threads runs any more. */
    @Override
    void close();
}
