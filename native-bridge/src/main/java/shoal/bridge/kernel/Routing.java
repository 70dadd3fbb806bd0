package shoal.bridge.kernel;

import org.jspecify.annotations.Nullable;

/**
 * How a router's logits become experts and their weights. Among equals the lower index wins.
 *
 * @param bias is added to the scores for the choice, but not for the weights
 * @param groupsUsed experts come only from the groups whose best two have the highest sum; by softmax without a bias, as in
 *     DeepSeek V2, from those whose best one is highest
 * @param table (vocabulary, used); if it is there, the token's id alone chooses
 * @param normalise whether the chosen weights are divided by their sum
 * @param scale multiplies the weights after that
 * @param expertScales multiply each expert's weight after that
 */
public record Routing(
        Score score,
        float @Nullable [] bias,
        int groups,
        int groupsUsed,
        float @Nullable [] table,
        boolean normalise,
        float scale,
        float @Nullable [] expertScales) {
    /** rows.cl numbers them in this order. */
    public enum Score {
        SOFTMAX,
        SIGMOID,
        ROOT_OF_SOFTPLUS,
        LOGIT
    }

    /** How many of its best experts make a group's score. rows.cl has the same rule. */
    public int scoredOfGroup() {
        return score == Score.SOFTMAX && bias == null ? 1 : 2;
    }

    /** The highest scores win. */
    public static Routing plain(Score score, boolean normalise) {
        return new Routing(score, null, 1, 1, null, normalise, 1f, null);
    }
}
