package shoal.verticles.document.layout;

import java.util.ArrayList;
import java.util.BitSet;
import java.util.Comparator;
import java.util.List;
import java.util.function.BiPredicate;

/** Where a table's columns lie. */
final class TableColumns {
    private static final double ALIGNED_POINTS = 1.5;

    private record Cell(Span span, int row, int inLine) {}

    private static final class Column {
        double left = Double.MAX_VALUE;
        double right = -Double.MAX_VALUE;
        final BitSet rows = new BitSet();
        final List<Span> spans = new ArrayList<>();

        void add(Span span) {
            left = Math.min(left, span.left);
            right = Math.max(right, span.right);
            spans.add(span);
        }

        boolean isHeading() {
            return rows.length() == 1;
        }

        boolean hasNumbers() {
            return spans.stream().anyMatch(Span::isNumber);
        }

        void take(Column other) {
            other.spans.forEach(this::add);
            rows.or(other.rows);
        }

        boolean isAlignedWith(Span span) {
            return spans.stream()
                    .anyMatch(own -> own != span
                            && (Math.abs(own.left - span.left) < ALIGNED_POINTS
                                    || Math.abs(own.right - span.right) < ALIGNED_POINTS
                                    || Math.abs(own.left + own.right - span.left - span.right) < ALIGNED_POINTS));
        }
    }

    private final List<Column> columns = new ArrayList<>();

    TableColumns(List<List<Line>> rows) {
        var cells = new ArrayList<Cell>();
        for (int row = 0; row < rows.size(); row++) {
            for (Line line : rows.get(row)) {
                for (Span span : line.spans()) {
                    cells.add(new Cell(span, row, line.spans().size()));
                }
            }
        }
        // The fullest lines and the narrowest cells come first, so that a cell which spans two columns finds both.
        cells.sort(Comparator.comparingInt(Cell::inLine).reversed().thenComparingDouble(cell -> cell.span.width()));
        var spanning = new ArrayList<Span>();
        for (Cell cell : cells) {
            List<Column> met = met(cell.span);
            if (met.isEmpty()) {
                met = List.of(new Column());
                columns.addAll(met);
            }
            if (met.size() == 1) {
                met.getFirst().add(cell.span);
                met.getFirst().rows.set(cell.row);
            } else {
                spanning.add(cell.span);
            }
        }
        columns.sort(Comparator.comparingDouble(column -> column.left));
        // A heading may stand at the other end of its column than the values.
        merge((one, other) -> (!one.hasNumbers() || !other.hasNumbers() || one.isHeading() || other.isHeading())
                && spanning.stream().anyMatch(span -> met(span).equals(List.of(one, other))));
        if (Line.spansOf(rows.getFirst()).noneMatch(span -> span.isNumber() && !span.text.matches("\\d{4}"))) {
            merge((one, other) -> one.isHeading() || other.isHeading());
        }
    }

    /** Two columns that one row uses are never merged. */
    private void merge(BiPredicate<Column, Column> areOne) {
        for (int i = 0; i + 1 < columns.size(); i++) {
            if (!columns.get(i).rows.intersects(columns.get(i + 1).rows)
                    && areOne.test(columns.get(i), columns.get(i + 1))) {
                columns.get(i).take(columns.remove(i + 1));
            }
        }
    }

    private List<Column> met(Span span) { // Cells without padding may touch.
        double inset = Math.min(0.5, span.width() / 4 - 0.01);
        return columns.stream()
                .filter(column -> span.overlaps(column.left + inset, column.right - inset))
                .toList();
    }

    int count() {
        return columns.size();
    }

    /** The first column that it lies in. */
    int of(Span span) {
        return columns.indexOf(met(span).getFirst());
    }

    /** Whether cells line up beyond the first column, which words of prose do not. */
    boolean areAligned() {
        return columns.stream().skip(1).anyMatch(column -> column.spans.stream().anyMatch(column::isAlignedWith));
    }

    /** Whether these lines go on with this table, as on the next page. A column may be empty in all of them. */
    boolean fit(List<Line> lines) {
        return Line.spansOf(lines)
                        .allMatch(span ->
                                met(span).size() == 1 && met(span).getFirst().isAlignedWith(span))
                && lines.stream()
                        .allMatch(line ->
                                line.spans().stream().map(this::of).distinct().count()
                                        == line.spans().size());
    }
}
