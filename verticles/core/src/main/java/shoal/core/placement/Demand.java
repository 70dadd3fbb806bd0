package shoal.core.placement;

/**
 * The load that a plan is made for.
 *
 * @param requests how many usually run at once
 * @param promptTokens that are computed for each token of an answer
 * @param length of a usual request, in tokens
 */
public record Demand(int requests, double promptTokens, int length) {
    public static final Demand LONE = new Demand(1, 0, 0);
}
