package shoal.core.draft;

import org.jspecify.annotations.Nullable;

/** A decaying average of how often draft tokens were accepted. */
final class AcceptanceRate {
    /** The prior counts as so many observations. */
    private static final int PRIOR_WEIGHT = 3;

    /** What other texts have shown counts as so many observations, once they are written at the same time. */
    private static final int OTHERS_WEIGHT = 6;

    private final int memory;
    private double value;
    private int weight = PRIOR_WEIGHT;
    private long observations;
    private @Nullable AcceptanceRate common;
    private boolean hasDiverged;

    /** @param memory about how many observations count */
    AcceptanceRate(double prior, int memory) {
        this.value = prior;
        this.memory = memory;
    }

    /** One text's own rate, which starts from this one and teaches it. It equals this one while no other text does the same. */
    AcceptanceRate fork() {
        var own = new AcceptanceRate(value, memory);
        own.weight = weight;
        own.observations = observations;
        own.common = this;
        return own;
    }

    double value() {
        return value;
    }

    void learn(boolean right) {
        if (common != null) {
            if (!hasDiverged && common.observations != observations) {
                hasDiverged = true;
                weight = Math.min(weight, OTHERS_WEIGHT);
            }
            common.learn(right);
        }
        observations++;
        weight = Math.min(memory, weight + 1);
        value += ((right ? 1 : 0) - value) / weight;
    }
}
