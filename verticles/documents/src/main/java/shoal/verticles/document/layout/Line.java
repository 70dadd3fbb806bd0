package shoal.verticles.document.layout;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Predicate;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/** @param spans at least one, from left to right */
record Line(List<Span> spans) {
    Span first() {
        return spans.getFirst();
    }

    double baseline() {
        return first().baseline;
    }

    double size() {
        return first().size;
    }

    boolean endsSentence() {
        return spans.getLast().endsSentence();
    }

    /** The step down to a later line, in ems of the smaller one. */
    double stepTo(Line next) {
        return (next.baseline() - baseline()) / Math.min(size(), next.size());
    }

    static Stream<Span> spansOf(List<Line> lines) {
        return lines.stream().flatMap(line -> line.spans.stream());
    }

    static List<Line> only(List<Line> lines, Predicate<Span> kept) {
        return lines.stream()
                .map(line -> line.spans.stream().filter(kept).toList())
                .filter(spans -> !spans.isEmpty())
                .map(Line::new)
                .toList();
    }

    /**
     * Cuts wherever all above was drawn before all below. Programs finish a cell or a column before they begin the next, so lines that
     * stay together are likely one row of a table, or columns of prose. That is a hint, and never decides the order of reading.
     */
    static List<List<Line>> drawnTogether(List<Line> lines) {
        int[] earliestFrom = new int[lines.size() + 1];
        earliestFrom[lines.size()] = Integer.MAX_VALUE;
        for (int i = lines.size() - 1; i >= 0; i--) {
            earliestFrom[i] = lines.get(i).orders().reduce(earliestFrom[i + 1], Math::min);
        }
        var bands = new ArrayList<List<Line>>();
        for (int i = 0, start = 0, latest = 0; i < lines.size(); i++) {
            latest = lines.get(i).orders().reduce(latest, Math::max);
            if (latest <= earliestFrom[i + 1]) {
                bands.add(lines.subList(start, i + 1));
                start = i + 1;
            }
        }
        return bands;
    }

    private IntStream orders() {
        return spans.stream().mapToInt(span -> span.order).filter(order -> order != Span.FILLED_IN);
    }
}
