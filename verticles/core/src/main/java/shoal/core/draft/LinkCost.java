package shoal.core.draft;

/**
 * What one more token adds to a step's time on the links. Each token sends a whole activation over every hop, which on a slow link takes longer
 * than computing it. It is the slope of a line by least squares, in which older steps count less and less.
 */
public final class LinkCost {
    private static final double FORGET = 0.99;

    /** Pulls the slope to 0 while the sizes hardly differ. So jitter is not taken for a cost, and drafts that had stopped are tried again. */
    private static final double RIDGE = 4;

    private double weight;
    private double meanTokens;
    private double meanMicros;
    private double variance;
    private double covariance;

    /** @param micros on the links, of a step that waited behind no other */
    public void learn(int tokens, long micros) {
        weight = FORGET * weight + 1;
        double more = tokens - meanTokens;
        meanTokens += more / weight;
        meanMicros += (micros - meanMicros) / weight;
        variance = FORGET * variance + more * (tokens - meanTokens);
        covariance = FORGET * covariance + more * (micros - meanMicros);
    }

    /** What a step of so many tokens takes on the links beyond a step of one. */
    public double addedMicros(int tokens) {
        return (tokens - 1) * Math.max(0, covariance / (variance + RIDGE));
    }
}
