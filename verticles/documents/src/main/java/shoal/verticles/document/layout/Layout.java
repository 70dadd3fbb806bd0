package shoal.verticles.document.layout;

import java.awt.geom.AffineTransform;
import java.awt.geom.Rectangle2D;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Writes the pages of one document as text, in their order. */
public final class Layout {
    /** Glyphs whose directions differ by less are read together, as the lines of a crooked scan. */
    private static final int DEGREES_APART = 10;

    /** A step between lines, in ems, from which a blank line stands between them. */
    private static final double PARAGRAPH_STEP = 1.75;

    /** Turned text of fewer glyphs is taken for a table's headings. */
    private static final int MOST_TURNED_HEADINGS = 300;

    private final StringBuilder text = new StringBuilder();

    /** A table may go on behind a heading, or on the next page. */
    private final Deque<TableColumns> recentTables = new ArrayDeque<>();

    public String of(Sheet sheet) {
        text.setLength(0);
        List<List<Sheet.Glyph>> directions = sheet.glyphs().stream()
                .collect(Collectors.groupingBy(
                        glyph -> Math.floorMod(Math.round(glyph.degrees() / DEGREES_APART), 360 / DEGREES_APART)))
                .values()
                .stream()
                .sorted(Comparator.comparingInt(glyphs -> -glyphs.size()))
                .toList();
        List<Sheet.Glyph> main = directions.isEmpty() ? List.of() : directions.getFirst();
        var entries = new ArrayList<>(sheet.entries());
        var apart = new ArrayList<List<Sheet.Glyph>>();
        for (List<Sheet.Glyph> turned : directions.stream().skip(1).toList()) {
            List<Sheet.Entry> headings = headings(turned);
            if (headings.isEmpty()) {
                apart.add(turned);
            }
            entries.addAll(headings);
        }
        write(new Sheet(main, sheet.rules(), entries));
        apart.forEach(turned -> write(new Sheet(turned, sheet.rules(), List.of())));
        return text.toString().replaceAll("\n{3,}", "\n\n").strip();
    }

    private static double radians(List<Sheet.Glyph> glyphs) {
        return Math.toRadians(glyphs.stream()
                .mapToDouble(Sheet.Glyph::degrees)
                .sorted()
                .skip(glyphs.size() / 2)
                .findFirst()
                .orElse(0));
    }

    /** Turned headings stand far apart, each over its column. Empty for other turned text. */
    private static List<Sheet.Entry> headings(List<Sheet.Glyph> turned) {
        if (turned.size() > MOST_TURNED_HEADINGS) {
            return List.of();
        }
        List<Line> lines = Lines.of(
                new Words(turned, AffineTransform.getRotateInstance(-radians(turned))).all(), new Rules(List.of()));
        if (lines.size() < 2
                || IntStream.range(1, lines.size())
                        .anyMatch(i -> lines.get(i - 1).stepTo(lines.get(i)) < 1.3)
                || Line.spansOf(lines)
                        .anyMatch(span -> span.text.length() > 40
                                || span.gapTo(lines.getFirst().first()) > 0)) {
            return List.of();
        }
        double start = Line.spansOf(lines).mapToDouble(span -> span.left).min().orElseThrow();
        double end = Line.spansOf(lines).mapToDouble(span -> span.right).max().orElseThrow();
        AffineTransform back = AffineTransform.getRotateInstance(radians(turned));
        return Line.spansOf(lines)
                .map(span -> new Sheet.Entry(
                        turn(
                                back,
                                new Rectangle2D.Double(start, span.baseline - 0.8 * span.size, end - start, span.size)),
                        span.text,
                        ""))
                .toList();
    }

    private static Rectangle2D turn(AffineTransform by, Rectangle2D box) {
        return by.createTransformedShape(box).getBounds2D();
    }

    private void write(Sheet sheet) {
        AffineTransform upright = AffineTransform.getRotateInstance(-radians(sheet.glyphs()));
        var rules = new Rules(
                sheet.rules().stream().map(rule -> turn(upright, rule)).toList());
        var words = new Words(sheet.glyphs(), upright);
        words.strike(rules);
        sheet.entries().forEach(entry -> words.fillIn(turn(upright, entry.box()), entry));
        write(Lines.of(words.all(), rules), rules);
        text.append('\n');
    }

    private void write(List<Line> lines, Rules rules) {
        if (!(Gutter.in(lines, rules).orElse(null) instanceof Gutter gutter)) {
            writeColumn(lines, rules);
            return;
        }
        write(lines.subList(0, gutter.from()), rules);
        List<List<Line>> columns = asRead(List.of(gutter.leftOf(lines), gutter.rightOf(lines)), lines);
        var first = new ArrayList<>(columns.getFirst());
        int below = gutter.to();
        // Text that flows around a box finishes its sentence before the box is read.
        while (below < lines.size()
                && columns.getLast().getLast().endsSentence()
                && !first.getLast().endsSentence()
                && lines.get(below).first().order == first.getLast().spans().getLast().lastOrder + 1
                && first.getLast().stepTo(lines.get(below)) < PARAGRAPH_STEP) {
            first.add(lines.get(below++));
        }
        write(first, rules);
        write(columns.getLast(), rules);
        write(lines.subList(below, lines.size()), rules);
    }

    private static <T> List<T> asRead(List<T> fromLeft, List<Line> lines) {
        return RightToLeft.prevailsIn(Line.spansOf(lines)) ? fromLeft.reversed() : fromLeft;
    }

    private void writeColumn(List<Line> lines, Rules rules) {
        var tables = new TableRows(lines, rules);
        double codeMargin = lines.stream()
                .map(Line::first)
                .filter(span -> span.monospaced)
                .mapToDouble(span -> span.left)
                .min()
                .orElse(0);
        for (int at = 0; at < lines.size(); ) {
            int end = tables.endOfTable(at);
            if (end > at && writeTable(lines.subList(at, end), tables.rows(at, end))) {
                at = end;
                continue;
            }
            for (end = Math.max(end, at + 1); at < end; at++) {
                Line line = lines.get(at);
                if (at > 0
                        && lines.get(at - 1).stepTo(line) > PARAGRAPH_STEP
                        && !lines.get(at - 1).first().runsOnInto(line.first())) {
                    text.append('\n');
                }
                if (line.first().monospaced) {
                    text.repeat(
                            ' ', Math.clamp(Math.round((line.first().left - codeMargin) / (0.6 * line.size())), 0, 40));
                }
                Span before = null;
                for (Span span : asRead(line.spans(), List.of(line))) {
                    text.append(before == null ? "" : before.gapTo(span) > 2 * span.size ? "\t" : " ")
                            .append(span.text);
                    before = span;
                }
                text.append('\n');
            }
        }
    }

    /** Returns false if the lines make no table after all. */
    private boolean writeTable(List<Line> lines, List<List<Line>> rows) {
        var own = new TableColumns(rows);
        TableColumns columns = recentTables.stream()
                .filter(recent -> recent.count() >= own.count() && recent.fit(lines))
                .findFirst()
                .orElse(own);
        boolean isOneRow = rows.size() == 1 && lines.size() > 1;
        boolean hasWideGaps = lines.stream()
                        .filter(line -> line.spans().size() > 1
                                && line.first().gapTo(line.spans().get(1)) > 2 * line.size())
                        .count()
                > 1;
        // Indented code with comments lines up too.
        boolean isCode = Line.spansOf(lines).allMatch(span -> span.monospaced)
                && lines.stream().allMatch(line -> line.spans().size() < 3)
                && lines.stream()
                                .map(line -> Math.round(line.first().left))
                                .distinct()
                                .count()
                        > 1;
        if (own.count() < 2
                || isCode
                || columns == own
                        && !isOneRow
                        && !hasWideGaps
                        && lines.stream()
                                        .filter(line -> line.spans().size() > 1)
                                        .count()
                                < 3
                        && !own.areAligned()) {
            return false;
        }
        recentTables.remove(columns);
        recentTables.addFirst(columns);
        if (recentTables.size() > 3) {
            recentTables.removeLast();
        }
        boolean fromRight = RightToLeft.prevailsIn(Line.spansOf(lines));
        text.append('\n');
        for (List<Line> row : rows) {
            var cells = new ArrayList<>(Collections.nCopies(columns.count(), ""));
            Line.spansOf(row)
                    .forEach(span -> cells.set(columns.of(span), cells.get(columns.of(span)) + " " + span.text));
            text.append(Notation.row(fromRight ? cells.reversed() : cells)).append('\n');
        }
        text.append('\n');
        return true;
    }
}
