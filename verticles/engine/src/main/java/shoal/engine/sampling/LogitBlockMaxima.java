package shoal.engine.sampling;

import java.util.Arrays;
import java.util.stream.IntStream;
import shoal.bridge.kernel.Threads;

/** A row of logits, with the highest of each block. Passes over a whole vocabulary are a large part of a token on many cores, so threads share them. */
final class LogitBlockMaxima {
    private static final int BLOCK = 256;
    private static final int TASK = 16 * BLOCK;
    private static final ThreadLocal<double[]> SHARES = ThreadLocal.withInitial(() -> new double[0]);

    final float[] logits;
    private final float[] maxima;
    private final Threads threads;

    LogitBlockMaxima(float[] logits, Threads threads) {
        this.logits = logits;
        this.threads = threads;
        maxima = new float[Math.ceilDiv(logits.length, BLOCK)];
        threads.run(Math.ceilDiv(logits.length, TASK), this::findMaxima);
    }

    private void findMaxima(int task) {
        for (int from = task * TASK; from < end(task * TASK, TASK); from += BLOCK) {
            float highest = Float.NEGATIVE_INFINITY;
            for (int id = from, to = end(from, BLOCK); id < to; id++) {
                if (!(logits[id] <= highest)) {
                    if (Float.isNaN(logits[id])) {
                        throw new IllegalArgumentException("the logit of token " + id + " is not a number");
                    }
                    highest = logits[id];
                }
            }
            maxima[from / BLOCK] = highest;
        }
    }

    private int end(int from, int count) {
        return Math.min(logits.length, from + count);
    }

    /** The highest logit's id, the lowest id among equals. */
    int best() {
        int block = 0;
        for (int i = 1; i < maxima.length; i++) {
            block = maxima[i] > maxima[block] ? i : block;
        }
        int id = block * BLOCK;
        while (logits[id] != maxima[block]) {
            id++;
        }
        return id;
    }

    /** Candidates among which are the likeliest so many; all for 0. As many blocks each have a logit that reaches the lowest of their maxima. */
    TokenCandidates likeliest(int count) {
        if (count == 0 || count > Math.min(maxima.length, TokenCandidates.FIRST_SORTED)) {
            return new TokenCandidates(logits);
        }
        float[] sorted = maxima.clone();
        Arrays.sort(sorted);
        float least = sorted[sorted.length - count];
        IntStream.Builder ids = IntStream.builder();
        for (int block = 0; block < maxima.length; block++) {
            for (int id = block * BLOCK; maxima[block] >= least && id < end(block * BLOCK, BLOCK); id++) {
                if (logits[id] >= least) {
                    ids.add(id);
                }
            }
        }
        return new TokenCandidates(logits, ids.build().toArray());
    }

    /** log of the sum of exp(logit − highest). One thread adds, in the order of the ids. */
    double logSum(double highest) {
        if (SHARES.get().length < logits.length) {
            SHARES.set(new double[logits.length]);
        }
        double[] shares = SHARES.get();
        threads.run(Math.ceilDiv(logits.length, TASK), task -> {
            for (int id = task * TASK, to = end(id, TASK); id < to; id++) {
                shares[id] = Exponential.of(logits[id] - highest);
            }
        });
        double sum = 0;
        for (int id = 0; id < logits.length; id++) {
            sum += shares[id];
        }
        return StrictMath.log(sum);
    }
}
