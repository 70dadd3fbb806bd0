package shoal.core.scheduling;

import java.util.List;
import shoal.codec.wire.Slice;
import shoal.core.draft.StepCosts;

/**
 * Shares the time for speculative drafts among the running requests. Answers advance in lockstep, since no micro-batch overtakes
 * another, so each waits for the drafts of all. As in fair queueing, an answer's <i>lead</i> is the time that its drafts have taken
 * beyond those of the answer that drafts least, and is bounded. Answers that draft alike have no lead, and neither has a lone one.
 */
final class DraftTimeBudget {
    /** All leads together are forgiven at this share of the time, which is what the answer that drafts least loses. */
    private static final double SLACK = 0.1;

    private final StepCosts costs;
    private long settledNanos;
    private boolean isShared;

    DraftTimeBudget(StepCosts costs) {
        this.costs = costs;
    }

    /** Begins a round of scheduling. */
    void settle(List<DraftTokens> answers, long nowNanos) {
        double least =
                answers.stream().mapToDouble(each -> each.leadMicros).min().orElse(0);
        long leaders = answers.stream().filter(each -> each.leadMicros > least).count();
        double forgiven = SLACK * Math.max(0, nowNanos - settledNanos) / 1e3 / Math.max(1, leaders);
        answers.forEach(each -> each.leadMicros = Math.max(0, each.leadMicros - least - forgiven));
        settledNanos = nowNanos;
        isShared = answers.size() > 1;
    }

    /** How many of the wanted draft tokens fit the bound, which is the time of one longest draft. @param share answers in the step */
    int allowed(DraftTokens answer, int share, int wanted) {
        if (!isShared || answer.leadMicros == 0) {
            return wanted;
        }
        double mostMicros = costs.micros(share + Slice.MAX_DRAFTED) - answer.leadMicros;
        int tokens = 0;
        while (tokens < wanted && costs.micros(share + tokens + 1) <= mostMicros) {
            tokens++;
        }
        return tokens;
    }

    /** A slice that runs ahead reads all weights once more, so an answer that is short of time keeps that for its steps. */
    boolean allowsSlice(DraftTokens answer) {
        return allowed(answer, 1, Slice.MAX_DRAFTED) >= Slice.MAX_DRAFTED / 2;
    }

    /**
     * Charges an answer for draft tokens that go out. Their making counts only now, or it would use up the time for verifying them. The
     * charge is weighted by their chances: a long shot gains its answer little, so it must not entitle the others to as much time.
     *
     * @param sent the draft's tokens before these
     */
    void charge(DraftTokens answer, int sent, int tokens, double verifyingMicros) {
        for (int i = 1; isShared && i <= tokens; i++) {
            answer.leadMicros += answer.draft.chance(sent + i) * (answer.draftingMicros + verifyingMicros) / tokens;
        }
        answer.draftingMicros = 0;
    }
}
