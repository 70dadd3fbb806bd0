package shoal.bridge.kernel.host;

import java.util.Arrays;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.NoNumberException;
import shoal.bridge.kernel.Routing;

/** Chooses experts by a {@link Routing}, token after token. One thread uses it. */
final class Router {
    /** The least normal F16, by which llama.cpp bounds the sum of the chosen weights. */
    private static final float LEAST_SUM = 6.103515625e-5f;

    private final Routing rule;
    private final int used;
    private final HostOperations operations;
    private final float[] scores;
    private final float[] ranks;

    Router(Routing rule, int experts, int used, HostOperations operations) {
        this.operations = operations;
        this.rule = rule;
        this.used = used;
        scores = new float[experts];
        ranks = new float[experts];
    }

    /** Writes one row of choices, as {@link RowOp.Route} describes them. */
    void route(float[] logits, int row, int tokenId, float[] choices) {
        float total = score(logits, row * scores.length);
        float[] bias = rule.bias();
        for (int e = 0; e < scores.length; e++) {
            ranks[e] = bias == null ? scores[e] : scores[e] / total + bias[e];
        }
        if (rule.groupsUsed() < rule.groups()) {
            dropWeakGroups();
        }
        float[] table = rule.table();
        int at = 2 * used * row;
        float sum = 0;
        for (int i = 0; i < used; i++) {
            int expert = table == null
                    ? takeBest(ranks)
                    : (int) table[Math.clamp(tokenId, 0, table.length / used - 1) * used + i];
            choices[at + i] = expert;
            choices[at + used + i] = scores[expert] / total;
            sum += choices[at + used + i];
        }
        float divisor = rule.normalise() ? Math.max(sum, LEAST_SUM) : 1f;
        float[] scales = rule.expertScales();
        for (int i = at; i < at + used; i++) {
            choices[used + i] =
                    choices[used + i] / divisor * rule.scale() * (scales == null ? 1f : scales[(int) choices[i]]);
        }
    }

    /** Fills the scores, and returns what they have yet to be divided by. */
    private float score(float[] logits, int at) {
        float max = Float.NEGATIVE_INFINITY;
        for (int e = 0; e < scores.length; e++) {
            max = logits[at + e] > max ? logits[at + e] : max;
        }
        if (rule.score() == Routing.Score.SOFTMAX) {
            for (int e = 0; e < scores.length; e++) {
                scores[e] = logits[at + e] - max;
            }
            operations.map(ElementMap.EXP, 0, 0, scores, 0, scores.length);
        }
        float sum = 0;
        for (int e = 0; e < scores.length; e++) {
            float logit = logits[at + e];
            scores[e] = switch (rule.score()) {
                case SOFTMAX -> scores[e];
                case SIGMOID -> 1f / (1f + Exponential.exp(-logit));
                case ROOT_OF_SOFTPLUS -> (float) Math.sqrt(Exponential.softplus(logit));
                case LOGIT -> logit;
            };
            sum += scores[e];
        }
        if (!Float.isFinite(sum)) {
            throw new NoNumberException("the router's output is not a number");
        }
        return rule.score() == Routing.Score.SOFTMAX ? sum : 1f;
    }

    private void dropWeakGroups() {
        int size = ranks.length / rule.groups();
        float[] sums = new float[rule.groups()];
        for (int group = 0; group < sums.length; group++) {
            float best = Float.NEGATIVE_INFINITY;
            float second = best;
            for (int e = group * size; e < (group + 1) * size; e++) {
                second = Math.max(second, Math.min(best, ranks[e]));
                best = Math.max(best, ranks[e]);
            }
            sums[group] = rule.scoredOfGroup() == 1 ? best : best + second;
        }
        for (int i = 0; i < rule.groupsUsed(); i++) {
            takeBest(sums);
        }
        for (int group = 0; group < sums.length; group++) {
            if (sums[group] != Float.NEGATIVE_INFINITY) {
                Arrays.fill(ranks, group * size, (group + 1) * size, Float.NEGATIVE_INFINITY);
            }
        }
    }

    /** Returns the index of the first highest value, and replaces that by minus infinity. */
    private static int takeBest(float[] values) {
        int best = 0;
        float highest = values[0];
        for (int i = 1; i < values.length; i++) {
            if (values[i] > highest) {
                highest = values[i];
                best = i;
            }
        }
        values[best] = Float.NEGATIVE_INFINITY;
        return best;
    }
}
