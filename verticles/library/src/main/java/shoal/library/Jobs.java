package shoal.library;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;
import java.util.function.Function;
import shoal.library.ShoalException.Reason;

/** Runs a backend's work on its threads, and closes it only when they have ended: a kernel must not read a file that is unmapped. */
final class Jobs implements AutoCloseable {
    private static final String CLOSED = "the model is closed; open it again, or close it only after its last use";

    private final Backend backend;
    private final ExecutorService threads;
    private final Set<Job> running = ConcurrentHashMap.newKeySet();
    private volatile boolean closed;

    Jobs(Backend backend) {
        this.backend = backend;
        threads = backend.newThreads();
    }

    Job generate(Request request) {
        return start(job -> backend.generate(request, job));
    }

    List<float[]> embed(List<String> texts, boolean truncates) {
        var vectors = new ArrayList<float[]>();
        await(job -> vectors.addAll(backend.embed(texts, truncates, job)));
        return Collections.unmodifiableList(vectors);
    }

    /** Runs work that sends no events, and waits for it. */
    void await(Consumer<Job> work) {
        start(job -> {
                    work.accept(job);
                    return Job.Ended.DONE;
                })
                .next();
    }

    void requireOpen() {
        if (closed) {
            throw new ShoalException(Reason.CLOSED, CLOSED);
        }
    }

    private Job start(Function<Job, Job.Ended> work) {
        var job = new Job();
        running.add(job);
        try {
            requireOpen(); // If this passes, close() will find the job in the set.
            threads.execute(() -> run(job, work));
            return job;
        } catch (ShoalException | RejectedExecutionException late) {
            running.remove(job);
            throw new ShoalException(Reason.CLOSED, CLOSED);
        }
    }

    private void run(Job job, Function<Job, Job.Ended> work) {
        try {
            if (!job.hasFailed()) {
                job.send(work.apply(job));
            }
        } catch (RuntimeException | Error failure) {
            job.fail(failure);
        } finally {
            running.remove(job);
        }
    }

    @Override
    public synchronized void close() {
        if (!closed) {
            closed = true;
            running.forEach(job -> job.fail(Reason.CLOSED, CLOSED));
            threads.close(); // It waits for the threads even if this one is interrupted.
            backend.close();
        }
    }
}
