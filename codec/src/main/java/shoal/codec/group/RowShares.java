package shoal.codec.group;

import java.util.Collections;
import java.util.List;
import shoal.codec.base.Bounds;

/**
 * The shares of a group's helpers in each matrix, in parts of {@link #WHOLE}. The leader has rank 0 and computes whatever is left. Helper i
 * of the list has rank i + 1.
 */
public record RowShares(List<Share> shares) {
    public static final int WHOLE = 1024;
    public static final int MAX_HELPERS = 63;

    /**
     * @param planned what the helper begins with; it also fixes the helper's KV heads
     * @param held the rows that it keeps, so its share can grow up to this
     */
    public record Share(int planned, int held) {
        public Share {
            Bounds.requireRange("planned share", planned, 1, WHOLE);
            Bounds.requireRange("held share", held, planned, WHOLE);
        }
    }

    /** Units first..end-1. */
    public record Span(int first, int end) {
        public int count() {
            return end - first;
        }
    }

    public RowShares {
        shares = List.copyOf(shares);
        Bounds.requireRange("helpers", shares.size(), 0, MAX_HELPERS);
        Bounds.requireRange(
                "shares of all helpers", shares.stream().mapToInt(Share::held).sum(), 0, WHOLE);
    }

    /** Equal shares for so many members, the leader included. */
    public static RowShares even(int members) {
        int each = WHOLE / members;
        return new RowShares(Collections.nCopies(
                members - 1, new Share(each, Math.min(WHOLE, each + each / members / 2))));
    }

    public int members() {
        return shares.size() + 1;
    }

    public Share share(int rank) {
        return shares.get(rank - 1);
    }

    /** A helper's units when it uses so much of its share. A smaller share is the beginning of a larger one. */
    public Span rows(int rank, int used, int units) {
        int first = 0;
        for (int before = 1; before < rank; before++) {
            first += share(before).held();
        }
        return new Span(unit(first, units), unit(first + used, units));
    }

    /** The units that a helper keeps. */
    public Span heldRows(int rank, int units) {
        return rows(rank, share(rank).held(), units);
    }

    /** A helper's KV heads. They do not follow its share, since their cache would have to move. */
    public Span heads(int rank, int heads) {
        int first = 0;
        for (int before = 1; before < rank; before++) {
            first += share(before).planned();
        }
        return new Span(unit(first, heads), unit(first + share(rank).planned(), heads));
    }

    /** Rounds to the nearest unit. A tie goes to the leader, whose units come last. */
    private static int unit(int share, int units) {
        return (int) (((long) share * units + WHOLE / 2 - 1) / WHOLE);
    }
}
