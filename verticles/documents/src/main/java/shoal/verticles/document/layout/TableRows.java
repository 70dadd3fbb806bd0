package shoal.verticles.document.layout;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** Finds the lines of a table, and those that make one row. A file's tags decide, then rules, then how the lines were drawn. */
final class TableRows {
    /** Between two rows, in ems. */
    private static final double WIDEST_STEP = 4;

    /** Between two lines of a cell, in ems. */
    private static final double WIDEST_LEADING = 1.65;

    /** A line is compared with so many before it. */
    private static final int LOOK_BACK = 12;

    private final List<Line> lines;
    private final Rules rules;

    /** Of each line, the first that it was drawn together with. */
    private final int[] band;

    TableRows(List<Line> lines, Rules rules) {
        this.lines = lines;
        this.rules = rules;
        boolean fromRight = RightToLeft.prevailsIn(Line.spansOf(lines));
        band = new int[lines.size()];
        for (int i = 1; i < lines.size(); i++) {
            band[i] = i;
            // A cell's first line is drawn right after the last line of the cell beside it.
            for (int above = i - 1; above >= Math.max(0, i - 2 * LOOK_BACK); above--) {
                if (leadsBack(lines.subList(above, i + 1), fromRight)) {
                    Arrays.fill(band, above, i + 1, band[above]);
                }
            }
        }
    }

    private static boolean leadsBack(List<Line> between, boolean fromRight) {
        for (Span last : between.getLast().spans()) {
            for (Span next : between.getFirst().spans()) {
                if (last.order != Span.FILLED_IN
                        && next.order > last.order
                        && next.order <= last.lastOrder + 1
                        && (fromRight ? next.right < last.left : last.right < next.left)
                        && Line.spansOf(between).noneMatch(span -> span.gapTo(last) < 0 && span.gapTo(next) < 0)) {
                    return true;
                }
            }
        }
        return false;
    }

    private static int taggedRow(Line line) {
        return line.spans().stream()
                .flatMap(span -> Stream.ofNullable(span.tag))
                .mapToInt(Sheet.Tag::row)
                .max()
                .orElse(-1);
    }

    /** Whether the line has several cells, or belongs to a row that has. */
    private boolean hasCells(int at) {
        Line line = lines.get(at);
        return line.spans().size() > 1
                || IntStream.of(at - 1, at + 1)
                        .anyMatch(i -> i >= 0
                                && i < lines.size()
                                && (band[i] == band[at] && Math.abs(line.stepTo(lines.get(i))) < WIDEST_LEADING
                                        || Math.abs(line.stepTo(lines.get(i))) < 0.8
                                                && line.first()
                                                                .gapTo(lines.get(i)
                                                                        .first())
                                                        > 0));
    }

    /** The line behind a table that begins here, or this line if none begins. */
    int endOfTable(int start) {
        if (!hasCells(start)) {
            return start;
        }
        int end = start + 1;
        for (int i = end; i < lines.size(); i++) {
            Line line = lines.get(i);
            Line above = lines.get(i - 1);
            boolean isTagged = taggedRow(line) >= 0 && taggedRow(above) >= 0;
            List<Line> before = lines.subList(Math.max(start, i - LOOK_BACK), i);
            if (isTagged
                    ? Math.abs(taggedRow(line) - taggedRow(above)) > LOOK_BACK
                    : band[i] == i && !goesOn(before, line)) {
                break;
            }
            if (isTagged || hasCells(i) || end == i && (wraps(above, line) || isUnderLaterCell(before, line))) {
                end = i + 1;
            } else if (i > end
                    || line.size() > 1.1 * above.size()
                    || line.first().endsSentence()) {
                break;
            }
        }
        return end;
    }

    private static boolean goesOn(List<Line> before, Line line) {
        Line fullest = Collections.max(
                before, Comparator.comparingInt(each -> each.spans().size()));
        long bridges = bridges(line, fullest);
        double step = before.getLast().stepTo(line);
        double usual = IntStream.range(1, before.size())
                .mapToDouble(i -> before.get(i - 1).stepTo(before.get(i)))
                .max()
                .orElse(2);
        // After a wider step than usual, a line must show that it belongs.
        boolean belongs = bridges + bridges(fullest, line) == 0
                && (taggedRow(line) < 0) == (taggedRow(fullest) < 0)
                && (before.size() < 2
                        || line.spans().size() == 1
                        || line.spans().stream()
                                .skip(1)
                                .anyMatch(span -> Line.spansOf(before).anyMatch(cell -> cell.gapTo(span) < 0)));
        return step < WIDEST_STEP && bridges < line.spans().size() && (step < 1.25 * Math.max(usual, 1.2) || belongs);
    }

    /** How many spans of one line reach over a gap of the other. */
    private static long bridges(Line one, Line other) {
        return one.spans().stream()
                .filter(span -> other.spans().stream()
                                .filter(cell -> cell.gapTo(span) < 0)
                                .count()
                        > 1)
                .count();
    }

    private static boolean isUnderLaterCell(List<Line> before, Line line) {
        return before.getLast().stepTo(line) < 2.5
                && before.stream()
                        .flatMap(each -> each.spans().stream().skip(1))
                        .anyMatch(cell -> cell.gapTo(line.first()) < 0);
    }

    /** Whether a line holds only the rest of some cells above. */
    private boolean wraps(Line above, Line line) {
        return above.stepTo(line) < WIDEST_LEADING
                && !rules.part(above, line)
                && (line.spans().size() == 1
                        || line.spans().size() < above.spans().size())
                && line.spans().stream()
                        .allMatch(span -> span.order != Span.FILLED_IN
                                && above.spans().stream()
                                        .anyMatch(upper -> upper.gapTo(span) < 0
                                                && !upper.isNumber()
                                                && upper.order != Span.FILLED_IN
                                                && (upper.runsOnInto(span) && upper.width() > 4 * upper.size
                                                        || line.spans().size() == 1
                                                                && span.order == upper.lastOrder + 1
                                                                && (upper.spacesAfter > 0
                                                                        || upper.width() > 7 * upper.size))));
    }

    List<List<Line>> rows(int start, int end) {
        long ruled = IntStream.range(start + 1, end)
                .filter(i -> rules.part(lines.get(i - 1), lines.get(i)))
                .count();
        var rows = new ArrayList<List<Line>>();
        for (int first = start, i = start + 1; i <= end; i++) {
            if (i == end || beginsRow(first, i, ruled > 2)) {
                List<Line> row = lines.subList(first, i);
                if (row.stream().allMatch(line -> taggedRow(line) >= 0)
                        || !holdsSeveralRows(row, ruled > 2) && (ruled > 0 || row.size() < end - start - 1)) {
                    rows.add(row);
                } else {
                    addLineByLine(row, rows);
                }
                first = i;
            }
        }
        return rows;
    }

    private boolean beginsRow(int first, int at, boolean isRuled) {
        Line above = lines.get(at - 1);
        Line line = lines.get(at);
        if (taggedRow(above) >= 0 && taggedRow(line) >= 0) {
            return taggedRow(line) > taggedRow(above);
        }
        return lines.subList(first, at).stream().anyMatch(upper -> rules.part(upper, line))
                || band[at] == at
                        && above.stepTo(line) > 0.8
                        && !wraps(above, line)
                        && !(isRuled && line.spans().size() == 1 && above.stepTo(line) < WIDEST_LEADING);
    }

    /** Some programs draw a table column by column, and browsers draw all floated sums first. */
    private static boolean holdsSeveralRows(List<Line> row, boolean isRuled) {
        List<Span> values = Line.spansOf(row)
                .filter(span -> span.isNumber() || span.order == Span.FILLED_IN)
                .toList();
        if (values.stream().anyMatch(one -> values.stream().anyMatch(other -> other != one && other.gapTo(one) < 0))) {
            return true;
        }
        // The lines of one cell are drawn in turn, and a heading's next line is no number.
        return !isRuled
                && IntStream.range(1, row.size())
                        .anyMatch(i -> row.get(i).spans().size() > 1
                                && row.get(i).spans().stream()
                                        .anyMatch(lower -> row.get(i - 1).spans().stream()
                                                .anyMatch(upper -> upper.gapTo(lower) < 0
                                                        && (lower.order != upper.lastOrder + 1
                                                                || lower.isNumber()
                                                                        && upper.width() < 7 * upper.size))));
    }

    private void addLineByLine(List<Line> some, List<List<Line>> rows) {
        for (int first = 0, i = 1; i <= some.size(); i++) {
            if (i == some.size() || some.get(i - 1).stepTo(some.get(i)) > 0.8 && !wraps(some.get(i - 1), some.get(i))) {
                rows.add(some.subList(first, i));
                first = i;
            }
        }
    }
}
