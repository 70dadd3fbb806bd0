package shoal.bridge.kernel;

import shoal.codec.base.ContextLengths;

/**
 * What a device should know of a stage beside its program.
 *
 * @param wantedContext the positions that it must hold, even if layers have to go to the CPU for that
 * @param longestContext the most that are of any use
 * @param overflowsHalfSums whether the family's activations are known to exceed the range of F16
 */
public record StageNeeds(int wantedContext, int longestContext, boolean overflowsHalfSums) {
    public static final StageNeeds USUAL = new StageNeeds(0, 0, false);

    /** Answers share the cache, so a short context gets the usual room too. */
    public StageNeeds {
        wantedContext = Math.max(wantedContext, ContextLengths.USUAL);
        longestContext = Math.max(longestContext, wantedContext);
    }
}
