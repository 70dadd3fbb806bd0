package shoal.codec.pipeline;

import java.util.Arrays;

/**
 * Decides how many tokens a draft block guesses in each step, 0 included, by measured time and acceptance. It stays at the best depth
 * and tries a neighbouring one for a round now and then, more rarely each time that this gains nothing. Only consecutive rounds decide,
 * because the time of a step drifts with the context and the machine's load.
 */
public final class DraftDepth {
    private static final int MOST = SnapshotPlan.MOST_DRAFTED;
    private static final int ROUND_STEPS = 7;
    private static final int LONGEST_PAUSE_ROUNDS = 64;
    private static final double FORGET = 0.97;

    /** One more guess must gain this factor, so that noise does not pass for a gain. */
    private static final double MARGIN = 1.03;

    private final long[] round = new long[ROUND_STEPS];
    private final long[] stepNanos = new long[MOST + 1];

    /** How often each guess of a draft was reached, and how often it was then right. */
    private final double[] reached = new double[MOST];

    private final double[] accepted = new double[MOST];
    private int steps;
    private int best = 1;
    private int depth = 1;
    private int pause = 1;
    private int rounds;
    private boolean upwards;

    /** The tokens to guess now. */
    public int depth() {
        return depth;
    }

    /**
     * Learns from one step.
     *
     * @param asked the depth that it ran at
     * @param right guesses that were accepted
     * @param nanos for guessing and verifying together
     */
    public void learn(int asked, int right, long nanos) {
        for (int guess = 0; guess < asked && guess <= right; guess++) {
            reached[guess] = FORGET * reached[guess] + 1;
            accepted[guess] = FORGET * accepted[guess] + (guess < right ? 1 : 0);
        }
        if (asked != depth) {
            return;
        }
        round[steps++] = nanos;
        if (steps == ROUND_STEPS) {
            steps = 0;
            Arrays.sort(round);
            stepNanos[depth] = Math.max(1, round[ROUND_STEPS / 2]);
            depth = depth == best ? nextTrial() : afterTrial();
        }
    }

    private int nextTrial() {
        boolean looksWorse = best > 0 && stepNanos[best - 1] > 0 && worth(best - 1) > worth(best);
        if (++rounds < pause && !looksWorse) {
            return best;
        }
        return best == 0 || upwards && best < MOST && !looksWorse ? best + 1 : best - 1;
    }

    private int afterTrial() {
        boolean gained = worth(depth) > worth(best);
        upwards = gained == (depth > best);
        pause = gained && depth > 0 ? 1 : Math.min(LONGEST_PAUSE_ROUNDS, (depth == 0 || best == 0 ? 4 : 2) * pause);
        rounds = 0;
        best = gained ? depth : best;
        return best;
    }

    /** Expected tokens per nanosecond. A step cannot be quicker than one with fewer guesses, whatever was measured. */
    private double worth(int guesses) {
        double tokens = 1;
        double chance = 1;
        for (int guess = 0; guess < guesses; guess++) {
            chance *= accepted[guess] / Math.max(1, reached[guess]);
            tokens += chance;
        }
        long nanos = Math.max(stepNanos[guesses], stepNanos[Math.min(guesses, Math.min(depth, best))]);
        return tokens / nanos / Math.pow(MARGIN, guesses);
    }
}
