package shoal.core.scheduling;

/**
 * A linear model of what micro-batches cost one machine: micros = fixed + perToken × tokens, by least squares in which older samples
 * count less and less.
 */
final class LinearCostModel {
    private static final double FORGET = 0.98;

    private double weight;
    private double sumTokens;
    private double sumMicros;
    private double sumTokensSquared;
    private double sumTokensMicros;

    void learn(int tokens, long micros) {
        weight = weight * FORGET + 1;
        sumTokens = sumTokens * FORGET + tokens;
        sumMicros = sumMicros * FORGET + micros;
        sumTokensSquared = sumTokensSquared * FORGET + (double) tokens * tokens;
        sumTokensMicros = sumTokensMicros * FORGET + (double) tokens * micros;
    }

    /** Micros of one more token. With batches of one size alone nothing tells it apart: a quarter of the mean then. */
    double perTokenMicros() {
        double variance = sumTokensSquared / weight - square(sumTokens / weight);
        double mean = sumMicros / sumTokens;
        if (variance < 0.25) {
            return mean / 4;
        }
        double covariance = sumTokensMicros / weight - sumTokens / weight * (sumMicros / weight);
        return Math.clamp(covariance / variance, mean / 64, mean);
    }

    /** Micros of a micro-batch without its tokens. */
    double fixedMicros() {
        return Math.max(0, sumMicros / weight - perTokenMicros() * sumTokens / weight);
    }

    double micros(int tokens) {
        return fixedMicros() + perTokenMicros() * tokens;
    }

    private static double square(double value) {
        return value * value;
    }
}
