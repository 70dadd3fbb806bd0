package shoal.codec.group;

import java.util.ArrayList;

/**
 * Shifts rows between the members within one batch, from exchange to exchange. A prompt's batch takes seconds, and a core's speed changes
 * faster than that, so {@link Balance} alone would leave the faster member waiting.
 */
public final class Steering {
    /** The shares follow a change within so many of the longest turns. Fewer would swing, since a member's time is known two turns late. */
    private static final int TURNS = 3;

    /** The shares take this long at least, since short turns are mostly noise. */
    private static final long LEAST_NANOS = 20_000_000;

    private final RowShares deal;
    private final double[] shares;

    /** Each share's integral over the time that was steered. */
    private final double[] sums;

    private double nanos;
    private double longestNanos;
    private Division division;

    public Steering(Division first) {
        division = first;
        deal = first.deal();
        shares = new double[deal.members()];
        sums = new double[deal.members()];
        for (int rank = 1; rank < shares.length; rank++) {
            shares[rank] = first.share(rank);
        }
    }

    /** The division from now on. The same helpers take part in it as in the first. */
    public Division division() {
        return division;
    }

    /** @param memberNanos by rank, how long each member computed its rows in one turn, which lasts from exchange to exchange */
    public void turned(long[] memberNanos) {
        double mean = 0;
        for (int rank = 0; rank < shares.length; rank++) {
            mean += (double) memberNanos[rank] * division.share(rank) / RowShares.WHOLE;
        }
        nanos += mean;
        longestNanos = Math.max(longestNanos, mean);
        double inertia = Math.max(LEAST_NANOS, TURNS * longestNanos);
        var used = new ArrayList<Integer>(shares.length);
        for (int rank = 1; rank < shares.length; rank++) {
            if (division.takesPart(rank)) {
                sums[rank] += mean * shares[rank];
                // One stall must not take all of a member's rows.
                double factor = Math.max(0.5, 1 + (mean - memberNanos[rank]) / inertia);
                shares[rank] =
                        Math.clamp(factor * shares[rank], 1, deal.share(rank).held());
            }
            used.add((int) Math.round(shares[rank]));
        }
        if (!used.equals(division.used())) {
            division = new Division(deal, used);
        }
    }

    /** The shares as they were on average. */
    public Division mean() {
        if (nanos == 0) {
            return division;
        }
        var used = new ArrayList<Integer>();
        for (int rank = 1; rank < sums.length; rank++) {
            used.add((int) Math.round(sums[rank] / nanos));
        }
        return new Division(deal, used);
    }
}
