package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * A few platform threads that compute. Who runs a piece of work is left to chance, what it computes is not: each output belongs to
 * one piece. One caller at a time.
 */
public final class ComputePool implements AutoCloseable {
    /**
     * Looks for work before a thread sleeps: some two hundred microseconds. Within a token the next operation mostly comes sooner, and
     * to wake a thread costs up to fifty; there are ten operations in a layer.
     */
    private static final int SPINS = 6_000;

    /** A spinning worker offers its core so often: other nodes, event loops and the JIT compiler may have no other. */
    private static final int SPINS_PER_YIELD = 64;

    /** The caller waits so long for the last piece before it sleeps: the worker that has it may need the caller's core. */
    private static final int CALLER_SPINS = 1_500;

    /** Multiplications below which handing work to another thread costs more than it saves. */
    private static final long WORTH_A_THREAD = 60_000;

    /** Each piece begins with a wait for memory, so a small matrix gets few. */
    private static final long WORTH_A_PIECE = 200_000;

    private static final int LEAST_PIECES_PER_THREAD = 3;
    private static final int MOST_PIECES_PER_THREAD = 16;

    private final List<Worker> workers = new ArrayList<>();
    private final int threads;
    private volatile @Nullable Job current;
    private volatile boolean closed;

    /** @param threads the caller's included */
    public ComputePool(int threads) {
        this.threads = threads;
        for (int i = 1; i < threads; i++) {
            Worker worker = new Worker();
            worker.setName("shoal-compute-" + i);
            worker.setDaemon(true);
            workers.add(worker);
            worker.start();
        }
    }

    public int threads() {
        return threads;
    }

    /** Into how many pieces so many multiplications are to be split. */
    public int pieces(long multiplications) {
        if (multiplications < WORTH_A_THREAD || threads == 1) {
            return 1;
        }
        return threads
                * Math.clamp(
                        multiplications / WORTH_A_PIECE / threads, LEAST_PIECES_PER_THREAD, MOST_PIECES_PER_THREAD);
    }

    /** Calls body with 0..count-1, each once, and returns when all have returned. The first failure is thrown here. */
    public void run(int count, IntConsumer body) {
        share(count, 1, 1, (from, to) -> body.accept(from));
    }

    /**
     * Splits 0..size-1 into ranges; body gets from (inclusive) and to (exclusive). The first are large, since each has its cost; they
     * shrink to size / pieces, so that all threads end together (guided self-scheduling, Polychronopoulos and Kuck 1987).
     */
    public void ranges(int size, int pieces, RangeBody body) {
        share(size, Math.ceilDiv(size, Math.max(1, pieces)), size, body);
    }

    /** Ranges of least to most; only the last may be smaller. */
    private void share(int size, int least, int most, RangeBody body) {
        if (size <= least || workers.isEmpty()) {
            for (int from = 0; from < size; from += most) {
                body.accept(from, Math.min(size, from + most));
            }
            return;
        }
        Job job = new Job(size, least, most, threads, body, Thread.currentThread());
        current = job;
        for (Worker worker : workers) {
            if (worker.parked) {
                LockSupport.unpark(worker);
            }
        }
        job.work();
        job.await();
        current = null;
        Throwable failure = job.failure;
        if (failure instanceof RuntimeException unchecked) {
            throw unchecked;
        }
        if (failure instanceof Error error) {
            throw error;
        }
    }

    /** Work on a range. */
    public interface RangeBody {
        void accept(int from, int to);
    }

    @Override
    public void close() {
        closed = true;
        workers.forEach(LockSupport::unpark);
    }

    private static final class Job {
        private final int size;
        private final int least;
        private final int most;
        private final int threads;
        private final RangeBody body;
        private final Thread caller;
        private final AtomicInteger next = new AtomicInteger();
        private final AtomicInteger done = new AtomicInteger();
        private volatile boolean callerParked;
        private volatile @Nullable Throwable failure;

        Job(int size, int least, int most, int threads, RangeBody body, Thread caller) {
            this.size = size;
            this.least = least;
            this.most = most;
            this.threads = threads;
            this.body = body;
            this.caller = caller;
        }

        void work() {
            for (int from = next.get(); from < size; from = next.get()) {
                // two thirds of a fair share of what is left: cores differ
                int to = Math.min(size, from + Math.clamp(2L * (size - from) / (3 * threads), least, most));
                if (next.compareAndSet(from, to)) {
                    try {
                        body.accept(from, to);
                    } catch (Throwable thrown) {
                        failure = thrown;
                    }
                    if (done.addAndGet(to - from) == size && callerParked) {
                        LockSupport.unpark(caller);
                    }
                }
            }
        }

        boolean isTaken() {
            return next.get() >= size;
        }

        void await() {
            for (int spin = 0; done.get() < size; spin++) {
                if (spin < CALLER_SPINS) {
                    Thread.onSpinWait();
                } else if (!callerParked) {
                    callerParked = true; // The loop looks once more, so the last piece cannot end unnoticed.
                } else {
                    LockSupport.park(this);
                }
            }
        }
    }

    private final class Worker extends Thread {
        private volatile boolean parked;

        @Override
        public void run() {
            Job seen = null;
            int spin = 0;
            while (!closed) {
                Job job = current;
                if (job != null && job != seen) {
                    job.work();
                    seen = job;
                    spin = 0;
                } else if (spin < SPINS) {
                    if (++spin % SPINS_PER_YIELD == 0) {
                        Thread.yield();
                    }
                    Thread.onSpinWait();
                } else {
                    seen = null; // a finished job is not kept alive; meeting it again does no harm
                    parked = true;
                    Job late = current;
                    if (!closed && (late == null || late.isTaken())) {
                        LockSupport.park(this);
                    }
                    parked = false;
                    spin = 0;
                }
            }
        }
    }
}
