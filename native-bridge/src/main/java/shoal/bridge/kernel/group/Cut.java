package shoal.bridge.kernel.group;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.group.Division;
import shoal.codec.group.RowShares;
import shoal.codec.group.RowShares.Span;

/** Which member has which columns of a slot. The columns of a product are the rows of its matrix. */
public sealed interface Cut {
    /** A member's columns, in rising order. */
    List<Span> columns(Division division, int rank, int width);

    /** All columns that a helper may ever be asked for. */
    Span held(RowShares deal, int rank, int width);

    /** The columns follow the members' shares. */
    record Rows() implements Cut {
        /** Kernels take so many rows at once, and so many activations share a scale. */
        public static final int UNIT = 32;

        /** Narrower matrices would have too few such units to share. */
        private static final int WIDE = 16 * UNIT;

        public static int unit(int width) {
            return width >= WIDE ? UNIT : 4;
        }

        @Override
        public List<Span> columns(Division division, int rank, int width) {
            return scaled(division.rows(rank, Math.ceilDiv(width, unit(width))), unit(width), width);
        }

        @Override
        public Span held(RowShares deal, int rank, int width) {
            return scaled(deal.heldRows(rank, Math.ceilDiv(width, unit(width))), unit(width), width);
        }
    }

    /** The columns go with the KV head that attends to them. */
    record Heads(int kvHeads) implements Cut {
        @Override
        public List<Span> columns(Division division, int rank, int width) {
            return scaled(division.heads(rank, kvHeads), width / kvHeads, width);
        }

        @Override
        public Span held(RowShares deal, int rank, int width) {
            return scaled(deal.heads(rank, kvHeads), width / kvHeads, width);
        }
    }

    /** The leader has all columns. */
    record Leader() implements Cut {
        @Override
        public List<Span> columns(Division division, int rank, int width) {
            return rank == 0 ? List.of(new Span(0, width)) : List.of();
        }

        @Override
        public Span held(RowShares deal, int rank, int width) {
            return new Span(0, 0);
        }
    }

    private static List<Span> scaled(List<Span> units, int unit, int width) {
        var columns = new ArrayList<Span>(units.size());
        units.forEach(span -> columns.add(scaled(span, unit, width)));
        return columns;
    }

    private static Span scaled(Span units, int unit, int width) {
        return new Span(Math.min(width, units.first() * unit), Math.min(width, units.end() * unit));
    }
}
