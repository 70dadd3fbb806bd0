package shoal.engine.sampling;

/**
 * A bound on the tokens that lie below those that a stage has picked. All its numbers are relative to the likeliest token. The drawn
 * token only moves down the list as this mass grows, so a token that both bounds draw is the one that the whole row would give.
 *
 * @param mass their sum of exp(logit) at temperature 1
 * @param ceiling no logit of theirs is higher
 * @param isUpper whether the true mass is at most this one, or else at least
 */
record UnseenTokens(double mass, double ceiling, boolean isUpper) {
    static final UnseenTokens NONE = new UnseenTokens(0, Double.NEGATIVE_INFINITY, false);

    /** What top-p keeps of them, if it lacks so much mass after all other tokens. */
    UnseenTokens upTo(double lacking) {
        return new UnseenTokens(Math.min(mass, lacking + (isUpper ? Exponential.of(ceiling) : 0)), ceiling, isUpper);
    }

    /** What min-p keeps of them. */
    UnseenTokens from(double leastLogit) {
        return isUpper && leastLogit <= ceiling ? this : NONE;
    }

    /** The bound on their sum of exp(logit / temperature). */
    double massAt(double temperature) {
        if (mass == 0 || temperature == 1) {
            return mass;
        }
        // Tokens at the ceiling give one bound, and countless tokens far below it the other.
        if (isUpper == temperature < 1) {
            return mass * Exponential.of(ceiling / temperature) / Exponential.of(ceiling);
        }
        return isUpper ? Double.POSITIVE_INFINITY : 0;
    }
}
