package shoal.core.placement;

import java.util.List;
import java.util.Set;

/** What each stage of a pipeline was measured to take, by its own word. */
public final class StageLoad {
    private long[] busyMicros = new long[0];
    private long[] tokens = new long[0];
    private long[] batches = new long[0];
    private Shape last = Shape.of(1, 0, false);

    /** Micro-batches of one shape cost about the same: their tokens and their depth agree within a factor of two. */
    record Shape(int sizeClass, int depthClass, boolean scores) {
        private static final int SHALLOW = 256;

        static Shape of(int tokens, int depth, boolean scores) {
            return new Shape(Integer.highestOneBit(tokens), Integer.highestOneBit(depth / SHALLOW), scores);
        }
    }

    /** @param fresh stages of which nothing is known */
    public void reset(int stages, Set<Integer> fresh) {
        if (stages != busyMicros.length) {
            busyMicros = new long[stages];
            tokens = new long[stages];
            batches = new long[stages];
            return;
        }
        for (int stage : fresh) {
            busyMicros[stage] = 0;
            tokens[stage] = 0;
            batches[stage] = 0;
        }
    }

    public void add(int batchTokens, int depth, boolean scores, List<Integer> micros) {
        last = Shape.of(batchTokens, depth, scores);
        for (int stage = 0; stage < busyMicros.length; stage++) {
            busyMicros[stage] += micros.get(stage);
            tokens[stage] += batchTokens;
            batches[stage]++;
        }
    }

    Shape lastShape() {
        return last;
    }

    public int stages() {
        return busyMicros.length;
    }

    /** Microseconds that the stage has computed in all. */
    public long busyMicros(int stage) {
        return busyMicros[stage];
    }

    /** Tokens that the stage has computed. */
    public long tokens(int stage) {
        return tokens[stage];
    }

    /** Micro-batches that they came in. */
    public long batches(int stage) {
        return batches[stage];
    }
}
