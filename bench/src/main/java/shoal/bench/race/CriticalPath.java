package shoal.bench.race;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.PriorityQueue;
import java.util.TreeMap;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.PieceRunner;

/**
 * Times a step piece by piece on one thread, as it is cut for many, and deals the pieces out as the pool would. A step is repeated, and each piece counts with
 * its median: an interruption of one would otherwise count for all threads.
 */
final class CriticalPath implements PieceRunner {
    /** What threads take to hear of a job, and the caller to hear of its end: a few cache lines that change cores. */
    private static final long MEETING_NANOS = 2_000;

    /** What a counter's cache line takes from one chiplet to another. */
    private static final long CLAIM_NANOS = 100;

    /** Nanoseconds: of all pieces, on the critical path, and there with only one thread at work. */
    record Cost(double work, double path, double serial) {
        Cost plus(Cost other) {
            return new Cost(work + other.work, path + other.path, serial + other.serial);
        }
    }

    /** A job's pieces, or the one stretch between two jobs. */
    private record Timed(String name, double weight, long[] nanos) {}

    private final int threads;
    private final @Nullable ComputePool real;
    private final List<List<Timed>> steps = new ArrayList<>();
    private String name = "";
    private double weight;
    private long sinceNanos;

    /** @param real threads that compute the pieces, so that the step is measured and not predicted */
    CriticalPath(int threads, @Nullable ComputePool real) {
        this.threads = threads;
        this.real = real;
    }

    void beginStep() {
        steps.add(new ArrayList<>());
        weight = 0;
    }

    /** What follows has this name, and counts so many times. */
    void count(String next, double times) {
        note(System.nanoTime() - sinceNanos);
        name = next;
        weight = times;
    }

    private void note(long... nanos) {
        if (weight > 0) {
            steps.getLast().add(new Timed(name, weight, nanos));
        }
        sinceNanos = System.nanoTime();
    }

    @Override
    public int threads() {
        return threads;
    }

    /** A token passes the output head once, however many layers the timed ones stand for. */
    @Override
    public void begins(Op op) {
        count(name, op instanceof Op.SelectRows ? 1 : weight);
        name = op.getClass().getSimpleName();
        sinceNanos = System.nanoTime();
    }

    @Override
    public void run(int size, IntUnaryOperator endOf, ComputePool.RangeBody body) {
        note(System.nanoTime() - sinceNanos);
        int[] bounds = IntStream.concat(IntStream.iterate(0, from -> from < size, endOf), IntStream.of(size))
                .toArray();
        long[] nanos = new long[bounds.length - 1];
        sinceNanos = System.nanoTime();
        if (real != null) {
            real.run(bounds.length - 1, i -> body.accept(bounds[i], bounds[i + 1]));
            return;
        }
        for (int i = 0; i < nanos.length; i++) {
            body.accept(bounds[i], bounds[i + 1]);
            nanos[i] = System.nanoTime() - sinceNanos;
            sinceNanos += nanos[i];
        }
        note(nanos);
    }

    Map<String, Cost> byName() {
        var costs = new TreeMap<String, Cost>();
        for (int job = 0; job < steps.getFirst().size(); job++) {
            Timed timed = steps.getFirst().get(job);
            int at = job;
            double[] pieces = IntStream.range(0, timed.nanos().length)
                    .mapToDouble(piece -> timed.weight()
                            * EngineRace.median(steps.stream()
                                    .map(step -> (double) step.get(at).nanos()[piece])
                                    .toList()))
                    .toArray();
            double work = Arrays.stream(pieces).sum();
            costs.merge(
                    timed.name(),
                    pieces.length == 1
                            ? new Cost(work, work, work)
                            : new Cost(
                                    work,
                                    lastEnd(pieces, threads, timed.weight() * CLAIM_NANOS)
                                            + timed.weight() * MEETING_NANOS,
                                    0),
                    Cost::plus);
        }
        return costs;
    }

    Cost total() {
        return byName().values().stream().reduce(Cost::plus).orElseThrow();
    }

    /**
     * Each piece goes to the thread that is free first. One thread at a time can claim a piece, or learn that none is left. Those that had
     * any then report at the barrier, again one at a time.
     */
    static double lastEnd(double[] pieces, int threads, double claim) {
        var free = new PriorityQueue<>(Collections.nCopies(Math.min(threads, pieces.length), 0.0));
        double claimed = 0;
        for (double piece : pieces) {
            claimed = Math.max(claimed, free.remove()) + claim;
            free.add(claimed + piece);
        }
        double reported = 0;
        while (!free.isEmpty()) {
            claimed = Math.max(claimed, free.remove()) + claim;
            reported = Math.max(reported, claimed) + claim;
        }
        return reported;
    }
}
