package shoal.bridge.kernel.host;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.locks.LockSupport;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;
import shoal.bridge.cpu.Throttle;
import shoal.bridge.kernel.Op;

/**
 * A small pool of platform threads for computing. Any thread may run any piece of work, but each output belongs to
 * exactly one piece, so results are deterministic. Several callers take turns, one piece of work at a time.
 */
public final class ComputePool implements AutoCloseable {
    /**
     * A worker spins this long before it sleeps. Within a token the next operation usually comes sooner,
     * and waking a thread costs up to 50 µs for each of a layer's ten operations. Spins are timed, since one takes
     * tens of nanoseconds on x86 and almost none on ARM.
     */
    private static final long SPIN_NANOS = 200_000;

    /**
     * A spinning worker yields its core at this interval, since other nodes, event loops and the JIT compiler may have
     * no other.
     */
    private static final long YIELD_NANOS = 2_000;

    /** macOS lowers the priority of a thread that yields. */
    private static final boolean YIELDS = !System.getProperty("os.name", "").startsWith("Mac");

    /**
     * For each worker, the caller spins this long for the last piece before it sleeps, since that piece's worker may need the caller's
     * core.
     */
    private static final long CALLER_SPIN_NANOS = 50_000;

    /** Multiplications below which handing work to another thread costs more than it saves. */
    private static final long WORTH_A_THREAD = 60_000;

    /** Each piece begins with a wait for memory, so a small matrix gets few. */
    private static final long WORTH_A_PIECE = 200_000;

    /**
     * A claim fetches a cache line from another core, and threads claim one at a time. That takes up to 100 ns, in which a core reads 1.4 KB
     * of weights for so many multiplications.
     */
    private static final long COST_OF_A_CLAIM = 2_500;

    private static final int LEAST_PIECES_PER_THREAD = 3;
    private static final int MOST_PIECES_PER_THREAD = 16;

    /**
     * Under a {@link Throttle} the caller rests after so much computing. A shorter step is left whole, and its owner rests after it, so
     * that the step's measured time is its own.
     */
    private static final long REST_AFTER_NANOS = 100_000_000;

    private final List<Worker> workers = new ArrayList<>();
    private final int threads;
    private final @Nullable PieceRunner runner;

    /** It is fair, so that a node's own stage cannot starve the group that it helps. */
    private final ReentrantLock turn = new ReentrantLock(true);

    private volatile @Nullable Job current;
    private volatile boolean closed;

    /** @param threads the number of threads, including the caller */
    public ComputePool(int threads) {
        this(threads, null);
    }

    ComputePool(int threads, @Nullable PieceRunner runner) {
        this.runner = runner;
        this.threads = threads;
        for (int i = 1; i < threads; i++) {
            Worker worker = new Worker(i);
            worker.setName("shoal-compute-" + i);
            worker.setDaemon(true);
            workers.add(worker);
            worker.start();
        }
    }

    public int threads() {
        return runner == null ? threads : runner.threads();
    }

    void begins(Op op) {
        if (runner != null) {
            runner.begins(op);
        }
    }

    /** Into how many pieces so many multiplications are to be split. */
    public int pieces(long multiplications) {
        if (multiplications < WORTH_A_THREAD || threads() == 1) {
            return 1;
        }
        // The more threads wait for the last piece, the shorter it should be.
        int least = LEAST_PIECES_PER_THREAD + Math.min(5, threads() / 3);
        int balanced =
                threads() * Math.clamp(multiplications / WORTH_A_PIECE / threads(), least, MOST_PIECES_PER_THREAD);
        // A piece lasts until all other threads have claimed theirs. A job too small for that takes as long to claim as
        // to compute.
        long claims = multiplications / COST_OF_A_CLAIM;
        long worthClaiming = Math.max(claims / threads(), (long) Math.sqrt((double) claims));
        return (int)
                Math.min(balanced, worthClaiming < threads() ? worthClaiming : worthClaiming / threads() * threads());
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
        Throttle.rest(REST_AFTER_NANOS);
        int allowed = Throttle.threads(threads());
        if (size <= least || allowed == 1) {
            for (int from = 0; from < size; from += most) {
                body.accept(from, Math.min(size, from + most));
            }
            return;
        }
        Pieces pieces = Pieces.of(size, least, most, allowed);
        if (runner != null) {
            runner.run(size, pieces::endOf, body);
            return;
        }
        Job job = new Job(pieces, allowed, body, Thread.currentThread());
        turn.lock();
        try {
            current = job;
            wakeBelow(0, job);
            job.work();
            job.await();
            current = null;
        } finally {
            turn.unlock();
        }
        Throwable failure = job.failure;
        if (failure instanceof RuntimeException unchecked) {
            throw unchecked;
        }
        if (failure instanceof Error error) {
            throw error;
        }
    }

    /** Each thread wakes two others, since the caller would take longer to wake fifteen than a small job lasts. */
    private void wakeBelow(int number, Job job) {
        for (int child = 2 * number + 1; child <= 2 * number + 2 && child < job.threads; child++) {
            if (workers.get(child - 1).parked) {
                LockSupport.unpark(workers.get(child - 1));
            }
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
        /** Some processors fetch 128 bytes at once, so the counters lie that far from each other and from all else. */
        private static final int APART = 128 / Integer.BYTES;

        private static final int NEXT = APART;
        private static final int DONE = 2 * APART;

        private final Pieces pieces;
        private final int count;
        private final int threads;
        private final RangeBody body;
        private final Thread caller;
        private final AtomicIntegerArray counters = new AtomicIntegerArray(3 * APART);
        private volatile boolean callerParked;
        private volatile @Nullable Throwable failure;

        Job(Pieces pieces, int threads, RangeBody body, Thread caller) {
            this.pieces = pieces;
            this.threads = threads;
            this.body = body;
            this.caller = caller;
            count = pieces.count();
        }

        /** A claim is an addition, which cannot fail. The thread reports all its pieces at once, since the caller polls that counter. */
        void work() {
            int done = 0;
            for (int piece = counters.getAndIncrement(NEXT); piece < count; piece = counters.getAndIncrement(NEXT)) {
                try {
                    body.accept(pieces.start(piece), pieces.start(piece + 1));
                } catch (Throwable thrown) {
                    failure = thrown;
                }
                done++;
            }
            if (done > 0 && counters.addAndGet(DONE, done) == count && callerParked) {
                LockSupport.unpark(caller);
            }
        }

        boolean isTaken() {
            return counters.get(NEXT) >= count;
        }

        void await() {
            long began = System.nanoTime();
            while (counters.get(DONE) < count) {
                if (System.nanoTime() - began < CALLER_SPIN_NANOS * (threads - 1)) {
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
        /** From 1 on; the caller is thread 0. */
        private final int number;

        private volatile boolean parked;

        Worker(int number) {
            this.number = number;
        }

        @Override
        public void run() {
            Job seen = null;
            while (!closed) {
                Job job = current;
                boolean isLeftOut = job != null && number >= job.threads;
                if (job != null && job != seen && !isLeftOut) {
                    wakeBelow(number, job);
                    job.work();
                    seen = job;
                } else if (isLeftOut || !spinForAnother(seen)) {
                    seen = null; // This frees a finished job. Seeing it again does no harm.
                    parked = true;
                    Job late = current;
                    if (!closed && (late == null || late.isTaken() || number >= late.threads)) {
                        LockSupport.park(this);
                    }
                    parked = false;
                }
            }
        }

        /** Returns false if no other job has come in time. */
        private boolean spinForAnother(@Nullable Job seen) {
            long began = System.nanoTime();
            long yielded = began;
            for (Job job = current; job == null || job == seen; job = current) {
                long now = System.nanoTime();
                // While a slow piece holds the job up, the next one is sure to follow.
                if (now - began > SPIN_NANOS + (job == null ? 0 : CALLER_SPIN_NANOS * (job.threads - 1))) {
                    return false;
                }
                if (YIELDS && now - yielded > YIELD_NANOS) {
                    Thread.yield();
                    yielded = now;
                }
                Thread.onSpinWait();
            }
            return true;
        }
    }
}
