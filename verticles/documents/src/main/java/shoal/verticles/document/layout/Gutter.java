package shoal.verticles.document.layout;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * The gap between two columns that are read one after the other, unlike those of a table.
 *
 * @param from the first line beside it
 * @param to the line behind the last
 */
record Gutter(double x, int from, int to) {
    /** A step between lines, in ems, that sets a running head or foot apart. */
    private static final double APART = 1.9;

    /** In ems: about three words. */
    private static final double NARROWEST_PROSE = 7;

    /** Text side by side that has fewer lines, between other rows, is a row of their table. */
    private static final int TALLEST_ROW = 10;

    /** The tallest one. */
    static Optional<Gutter> in(List<Line> lines, Rules rules) {
        // The lines of a column begin at one edge.
        boolean fromRight = RightToLeft.prevailsIn(Line.spansOf(lines));
        Map<Long, Long> edges = Line.spansOf(lines)
                .collect(Collectors.groupingBy(
                        span -> Math.round(fromRight ? span.right + 2 : span.left - 2),
                        TreeMap::new,
                        Collectors.counting()));
        var found = new ArrayList<Gutter>();
        edges.forEach((x, count) -> {
            for (int from = 0, to = 0; count > 1 && from < lines.size(); from = ++to) {
                while (to < lines.size()
                        && lines.get(to).spans().stream().noneMatch(span -> span.overlaps(x - 1.0, x + 1.0))) {
                    to++;
                }
                if (to - from > 1) {
                    new Gutter(x, from, to).withoutHeadAndFoot(lines).addPartsBetweenColumns(lines, rules, found);
                }
            }
        });
        return found.stream().max(Comparator.comparingInt(gutter -> gutter.to - gutter.from));
    }

    List<Line> leftOf(List<Line> lines) {
        return Line.only(lines.subList(from, to), span -> span.left < x);
    }

    List<Line> rightOf(List<Line> lines) {
        return Line.only(lines.subList(from, to), span -> span.left >= x);
    }

    private Gutter withoutHeadAndFoot(List<Line> lines) {
        if (to - from < 4) {
            return this;
        }
        boolean hasHead = from == 0
                && lines.get(0).stepTo(lines.get(1)) > APART
                && lines.get(0).size() < lines.get(1).size();
        boolean hasFoot = to == lines.size()
                && lines.get(to - 2).stepTo(lines.get(to - 1)) > APART
                && lines.get(to - 2).stepTo(lines.get(to - 1))
                        > 1.3 * lines.get(to - 3).stepTo(lines.get(to - 2));
        return new Gutter(x, hasHead ? 1 : from, hasFoot ? to - 1 : to);
    }

    private void addPartsBetweenColumns(List<Line> lines, Rules rules, List<Gutter> found) {
        var bands = new ArrayList<Gutter>();
        int start = from;
        for (List<Line> band : Line.drawnTogether(lines.subList(from, to))) {
            if (Line.spansOf(band).map(span -> span.left < x).distinct().count() == 2) {
                bands.add(new Gutter(x, start, start + band.size()));
            }
            start += band.size();
        }
        for (Gutter band : bands) {
            if (band.partsColumns(lines, rules, bands.size() > 1)) {
                found.add(band);
            }
        }
        // Text recognition and typewriters go through both columns line by line.
        if (bands.size() > 2
                && bands.stream().allMatch(band -> band.to - band.from == 1)
                && !crossesTaggedRow(lines)
                && IntStream.range(from + 1, to)
                                .filter(i -> rules.part(lines.get(i - 1), lines.get(i)))
                                .count()
                        < 2
                && flows(leftOf(lines), List::getLast, 0.5)
                && flows(rightOf(lines), List::getFirst, 0.5)) {
            found.add(this);
        }
    }

    private boolean crossesTaggedRow(List<Line> lines) {
        return !Collections.disjoint(taggedRows(leftOf(lines)), taggedRows(rightOf(lines)));
    }

    private static Set<Integer> taggedRows(List<Line> lines) {
        return Line.spansOf(lines)
                .flatMap(span -> Stream.ofNullable(span.tag))
                .map(Sheet.Tag::row)
                .collect(Collectors.toSet());
    }

    private boolean partsColumns(List<Line> lines, Rules rules, boolean amongRows) {
        List<Line> left = leftOf(lines);
        List<Line> right = rightOf(lines);
        int fewer = Math.min(left.size(), right.size());
        int more = Math.max(left.size(), right.size());
        if (more < 2
                || amongRows
                        && (more < TALLEST_ROW
                                || rules.part(
                                                left.getFirst().spans().getLast(),
                                                right.getFirst().first())
                                        && fewer < TALLEST_ROW)) {
            return false;
        }
        if (crossesTaggedRow(lines) && (amongRows || taggedRows(left).size() > 1)) {
            return false;
        }
        boolean leftFlows = flows(left, List::getLast, 0.3);
        boolean rightFlows = flows(right, List::getFirst, 0.3);
        if (leftFlows && rightFlows) {
            return changesOfSide(lines) <= 3 + more / 4;
        }
        if (changesOfSide(lines) > 3) {
            return false;
        }
        // Sums, labels and what is filled in stand on the lines that they belong to.
        int shared = left.size() + right.size() - (to - from);
        List<Line> other = leftFlows ? right : left;
        boolean isOfValues = Line.spansOf(other)
                .allMatch(span -> span.order == Span.FILLED_IN || span.isNumber() || span.text.endsWith(":"));
        return leftFlows || rightFlows
                ? !isOfValues
                        && (shared < fewer
                                || fewer > more / 2
                                || Line.spansOf(other).anyMatch(span -> span.width() > NARROWEST_PROSE * span.size))
                : fewer > 2
                                && shared <= fewer / 2
                                && Line.spansOf(right).filter(Span::isNumber).count() < right.size() / 2
                        || fewer >= TALLEST_ROW && isWordy(left) && isWordy(right);
    }

    /** As a list, an index or a poem is. */
    private static boolean isWordy(List<Line> side) {
        return side.stream()
                        .filter(line -> line.first().width() > NARROWEST_PROSE * line.size())
                        .count()
                > 0.7 * side.size();
    }

    private long changesOfSide(List<Line> lines) {
        List<Boolean> sides = Line.spansOf(lines.subList(from, to))
                .filter(span -> span.order != Span.FILLED_IN)
                .sorted(Comparator.comparingInt(span -> span.order))
                .map(span -> span.left < x)
                .toList();
        return IntStream.range(1, sides.size())
                .filter(i -> !sides.get(i).equals(sides.get(i - 1)))
                .count();
    }

    /** Whether at least this share of a side's lines run on into the next. */
    private static boolean flows(List<Line> side, Function<List<Span>, Span> nearest, double share) {
        List<Span> spans =
                side.stream().map(line -> nearest.apply(line.spans())).toList();
        long running = IntStream.range(1, spans.size())
                .filter(i -> {
                    Span upper = spans.get(i - 1);
                    return upper.runsOnInto(spans.get(i))
                            && (upper.width() > NARROWEST_PROSE * upper.size
                                    || spans.get(i).endsSentence());
                })
                .count();
        return running > 0
                && running >= share * (spans.size() - 1)
                && spans.stream()
                        .anyMatch(span -> span.endsSentence()
                                || span.text.matches(".*([.,!?] |[。、，]).*")
                                || span.width() > 2 * NARROWEST_PROSE * span.size);
    }
}
