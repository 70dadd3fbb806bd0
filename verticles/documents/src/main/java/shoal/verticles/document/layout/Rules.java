package shoal.verticles.document.layout;

import java.awt.geom.Rectangle2D;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/** The straight lines of a page. */
final class Rules {
    private final NavigableMap<Double, List<Rectangle2D>> level = new TreeMap<>();
    private final NavigableMap<Double, List<Rectangle2D>> upright = new TreeMap<>();

    Rules(List<Rectangle2D> rules) {
        for (Rectangle2D rule : rules) {
            boolean isLevel = rule.getWidth() > rule.getHeight();
            (isLevel ? level : upright)
                    .computeIfAbsent(isLevel ? rule.getCenterY() : rule.getCenterX(), _ -> new ArrayList<>())
                    .add(rule);
        }
    }

    private static Stream<Rectangle2D> within(NavigableMap<Double, List<Rectangle2D>> rules, double from, double to) {
        return from < to ? rules.subMap(from, to).values().stream().flatMap(List::stream) : Stream.empty();
    }

    /** Whether a rule stands between two neighbours in a line. */
    boolean part(Span left, Span right) {
        return within(upright, left.right - 0.3, right.left + 0.3)
                .anyMatch(rule -> rule.getMinY() < left.middle() - 0.4 * left.size && rule.getMaxY() > left.baseline);
    }

    /** Whether a rule lies between two lines. An underline ends with its text, and is none. */
    boolean part(Line upper, Line lower) {
        return within(
                        level,
                        upper.baseline() + 0.17 * upper.size(),
                        lower.first().middle() - 0.3 * lower.size())
                .anyMatch(rule -> upper.spans().stream()
                        .anyMatch(span -> rule.getMinX() < span.left + 1
                                && rule.getMaxX() > span.right - 1
                                && rule.getWidth() > span.width() + 1));
    }

    /** The short rules that cross a word's small letters. */
    Stream<Rectangle2D> through(Span word) {
        return within(level, word.baseline - 0.45 * word.size, word.baseline - 0.18 * word.size)
                .filter(rule -> rule.getHeight() > 0
                        && rule.getMinX() < word.left + 0.4 * word.size
                        && rule.getMaxX() > word.right - 0.4 * word.size
                        && word.overlaps(rule.getMinX(), rule.getMaxX()));
    }
}
