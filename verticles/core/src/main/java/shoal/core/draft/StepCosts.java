package shoal.core.draft;

import java.util.stream.IntStream;

/**
 * The measured time of a decode step by its size. Times drift with the context and the machine's load, far more than their ratios do.
 * So a Kalman filter on their logarithms tells the two apart:
 *
 * <pre>  log time = level + what each doubling of the tokens adds + block × tokens that the draft block drafts</pre>
 */
public final class StepCosts {
    /** Larger steps are not measured, and count as this large. */
    public static final int MOST_TOKENS = 64;

    private static final int LEVEL = 0;
    private static final int BLOCK = 1;
    private static final int DOUBLINGS = 2;
    /** Of a processor, where the first tokens hide behind the wait for memory. */
    private static final double[] PRIOR = {0, 0.06, 0.12, 0.25, 0.45, 0.6, 0.65, 0.69};

    private static final int TERMS = PRIOR.length;
    private static final double[] LOG2 = IntStream.rangeClosed(0, MOST_TOKENS)
            .mapToDouble(tokens -> StrictMath.log(tokens) / StrictMath.log(2))
            .toArray();

    // Variances.
    private static final double NOISE = 0.12 * 0.12;
    private static final double LEVEL_DRIFT = 0.04 * 0.04;
    private static final double LEVEL_JUMP = 0.5 * 0.5;
    private static final double RATIO_PRIOR = 0.12 * 0.12;
    private static final double RATIO_DRIFT = 0.004 * 0.004;
    /** A step that is further off, in standard deviations, counts only as this far: the machine may have paused. */
    private static final double OUTLIER = 2;
    /** No token is free, whatever was measured. */
    private static final double LEAST_TERM = 0.02;

    private final double[] terms = PRIOR.clone();
    private final double[][] covariance = new double[TERMS][TERMS];
    private boolean known;

    StepCosts() {
        for (int i = 0; i < TERMS; i++) {
            covariance[i][i] = RATIO_PRIOR;
        }
    }

    /** The next step has another context, or other machines, so its time says nothing about ratios. */
    public void expectJump() {
        covariance[LEVEL][LEVEL] += LEVEL_JUMP;
    }

    void learn(int tokens, int blockDepth, double micros) {
        double error = StrictMath.log(Math.max(1, micros));
        double variance = NOISE;
        double[] gains = new double[TERMS];
        for (int i = 0; i < TERMS; i++) {
            covariance[i][i] += i == LEVEL ? LEVEL_DRIFT : covariance[i][i] < RATIO_PRIOR ? RATIO_DRIFT : 0;
            for (int j = 0; j < TERMS; j++) {
                gains[i] += covariance[i][j] * weight(j, tokens, blockDepth);
            }
            variance += gains[i] * weight(i, tokens, blockDepth);
            error -= terms[i] * weight(i, tokens, blockDepth);
        }
        if (!known) {
            known = true;
            terms[LEVEL] = error;
            expectJump(); // The first step is a cold one.
            return;
        }
        variance *= Math.max(1, Math.abs(error) / (OUTLIER * Math.sqrt(variance)));
        for (int i = 0; i < TERMS; i++) {
            terms[i] += gains[i] * error / variance;
            for (int j = 0; j < TERMS; j++) {
                covariance[i][j] -= gains[i] * gains[j] / variance;
            }
        }
    }

    /** What all stages together compute for a step of so many tokens. */
    public double micros(int tokens) {
        return micros(tokens, 0);
    }

    /** The same, if the draft block also drafts so many tokens. */
    public double micros(int tokens, int blockDepth) {
        double log = terms[LEVEL];
        for (int i = BLOCK; i < TERMS; i++) {
            log += Math.max(LEAST_TERM, terms[i]) * weight(i, tokens, blockDepth);
        }
        return StrictMath.exp(log);
    }

    private static double weight(int term, int tokens, int blockDepth) {
        return switch (term) {
            case LEVEL -> 1;
            case BLOCK -> blockDepth;
            default -> Math.clamp(LOG2[Math.min(tokens, MOST_TOKENS)] - (term - DOUBLINGS), 0, 1);
        };
    }
}
