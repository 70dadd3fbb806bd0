package shoal.core.draft;

import java.util.Arrays;
import org.jspecify.annotations.Nullable;

/** The draft model's time budget: what a draft costs, and when one may run although its token alone does not repay it. */
final class DraftModelBudget {
    /** It prefills so many tokens in the time that it drafts one. */
    private static final double PREFILLED_PER_DRAFTED = 5;
    /** An answer is expected to save this multiple of what it could have saved so far. */
    private static final double OUTLOOK = 4;
    /** A model that does not pay is measured again, for this share of the steps' time. */
    private static final double TRIAL_SHARE = 0.01;

    private static final int TRIALS = 6;
    /** Until it is measured, a draft token is taken to cost this share of a step. */
    private static final double PRIOR_SHARE = 0.1;

    private final double[] recentMicros = new double[7];
    private @Nullable Draft last;
    private long samples;
    private double tokenMicros;
    private double creditMicros;

    /** The recent median for one draft token.  */
    double tokenMicros() {
        return tokenMicros;
    }

    /** The work for the next draft token, in units of {@link #tokenMicros}. It includes the text that the model has not prefilled. */
    static double work(Draft draft) {
        int start = draft.windowStart();
        int prefilled = draft.prefilledFrom == start ? Math.max(start, draft.prefilledByModel) : start;
        return 1 + Math.max(0, draft.end() - prefilled - 2) / PREFILLED_PER_DRAFTED;
    }

    /** A text that begins like the last one inherits what was prefilled of that, and what prefilling it would have saved. */
    void meet(Draft draft) {
        if (draft.prefilledByModel >= 0) {
            return;
        }
        draft.prefilledByModel = 0;
        if (last != null) {
            int common = draft.commonPrefix(last);
            draft.prefilledByModel = Math.min(common, last.prefilledByModel);
            draft.prefilledFrom = last.prefilledFrom;
            draft.forgoneMicros = last.forgoneMicros
                    * Math.max(0, common - draft.windowStart())
                    / (draft.end() - draft.windowStart());
        }
        last = draft;
    }

    void learn(Draft draft, double work, double micros) {
        draft.prefilledByModel = draft.end();
        draft.prefilledFrom = draft.windowStart();
        draft.forgoneMicros = 0;
        draft.trials = Math.max(0, draft.trials - 1);
        recentMicros[(int) (samples++ % recentMicros.length)] = micros / work;
        double[] sorted = recentMicros.clone();
        Arrays.sort(sorted);
        tokenMicros = sorted[sorted.length / 2];
    }

    void earn(double stepMicros) {
        creditMicros += TRIAL_SHARE * stepMicros;
        if (samples == 0) {
            tokenMicros = PRIOR_SHARE * stepMicros;
            Arrays.fill(recentMicros, tokenMicros);
        }
    }

    /** Whether prefilling the text pays by now. A short answer to a long prompt ends before it does (the ski rental problem). */
    boolean affords(Draft draft, double savedMicros) {
        draft.forgoneMicros += savedMicros;
        return OUTLOOK * draft.forgoneMicros >= (work(draft) - 1) * tokenMicros;
    }

    /** @param stepMicros bounds the price, since a time that was measured under load must not bar the model for long */
    boolean tries(Draft draft, double stepMicros) {
        if (draft.trials == 0 && creditMicros >= (work(draft) + TRIALS) * Math.min(tokenMicros, stepMicros / 2)) {
            creditMicros = 0;
            draft.trials = TRIALS;
        }
        return draft.trials > 0;
    }
}
