package shoal.codec.group;

import java.util.List;
import shoal.codec.base.Bounds;

/**
 * What a leader has measured of its group.
 *
 * @param shares by rank, each member's share of a token at present, in parts of {@link RowShares#WHOLE}
 * @param tokens by rank, how many tokens each member has computed its part of
 * @param tokenNanos the median time of the recent single tokens that the group computed; 0 if there were none
 * @param exchangeNanos the median of their exchanges, with the wait for slower members
 * @param exchanges how many exchanges a token takes
 * @param gainPercent the group's speed as a percentage of the leader's own; 0 if it is not known
 */
public record GroupFigures(
        List<Integer> shares, List<Long> tokens, long tokenNanos, long exchangeNanos, int exchanges, int gainPercent) {
    public GroupFigures {
        shares = List.copyOf(shares);
        tokens = List.copyOf(tokens);
        Bounds.requireRange("token counts", tokens.size(), shares.size(), shares.size());
    }
}
