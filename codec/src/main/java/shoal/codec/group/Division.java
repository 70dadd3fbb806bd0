package shoal.codec.group;

import java.util.ArrayList;
import java.util.List;
import java.util.function.IntFunction;
import shoal.codec.base.Bounds;
import shoal.codec.group.RowShares.Span;

/**
 * How a batch is divided at one time. Each member derives all members' rows from it, so messages need not name any.
 *
 * @param used each helper's share, in the order of the deal; 0 if it sits out
 */
public record Division(RowShares deal, List<Integer> used) {
    public Division {
        used = List.copyOf(used);
        Bounds.requireRange(
                "shares", used.size(), deal.shares().size(), deal.shares().size());
        for (int rank = 1; rank < deal.members(); rank++) {
            Bounds.requireRange(
                    "used share", used.get(rank - 1), 0, deal.share(rank).held());
        }
    }

    /** The leader computes everything. */
    public static Division alone(RowShares deal) {
        return new Division(deal, deal.shares().stream().map(_ -> 0).toList());
    }

    public static Division asPlanned(RowShares deal) {
        return new Division(
                deal, deal.shares().stream().map(RowShares.Share::planned).toList());
    }

    public boolean takesPart(int rank) {
        return rank == 0 || used.get(rank - 1) > 0;
    }

    public boolean isAlone() {
        return share(0) == RowShares.WHOLE;
    }

    public int share(int rank) {
        return rank > 0
                ? used.get(rank - 1)
                : RowShares.WHOLE - used.stream().mapToInt(Integer::intValue).sum();
    }

    /** The same, but the leader takes this helper's part. */
    public Division without(int rank) {
        var others = new ArrayList<>(used);
        others.set(rank - 1, 0);
        return new Division(deal, others);
    }

    /** A member's units of rows or experts, in rising order. */
    public List<Span> rows(int rank, int units) {
        return spans(rank, units, helper -> deal.rows(helper, used.get(helper - 1), units));
    }

    public List<Span> heads(int rank, int heads) {
        return spans(rank, heads, helper -> deal.heads(helper, heads));
    }

    private List<Span> spans(int rank, int units, IntFunction<Span> ofHelper) {
        var spans = new ArrayList<Span>(2);
        int next = 0;
        for (int helper = 1; helper < deal.members(); helper++) {
            Span span = ofHelper.apply(helper);
            if (!takesPart(helper) || span.count() == 0) {
                continue;
            }
            if (helper == rank) {
                return List.of(span);
            }
            if (span.first() > next) {
                spans.add(new Span(next, span.first()));
            }
            next = span.end();
        }
        if (next < units) {
            spans.add(new Span(next, units));
        }
        return rank == 0 ? spans : List.of();
    }
}
