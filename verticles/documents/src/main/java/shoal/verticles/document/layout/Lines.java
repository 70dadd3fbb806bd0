package shoal.verticles.document.layout;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.function.IntPredicate;
import java.util.regex.Pattern;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** Sorts words into lines, and joins those of a line that only a space parts. Gaps are in ems. */
final class Lines {
    private static final double SAME_BASELINE = 0.35;

    /** Where a file draws no spaces, as TeX's. Its columns are one em apart. */
    private static final double WIDEST_UNDRAWN_SPACE = 0.85;

    /** A justified line of a narrow column has such spaces. */
    private static final double WIDEST_DRAWN_SPACE = 6;

    private static final Pattern LIST_MARK =
            Pattern.compile("[•◦▪■●○‣·–*☐☑☒✓➢-]|\\[[x ]]|\\(?(\\d{1,2}|[a-z]|[ivx]+)[.)]|\\[\\d+]");
    private static final Pattern BLANK = Pattern.compile("[_.…]{4,}");
    private static final Pattern LEADER = Pattern.compile("(?:\\. ?){4,}+|_{4,}");

    private final Rules rules;
    private final boolean drawsSpaces;

    private Lines(List<Span> words, Rules rules) {
        this.rules = rules;
        List<Span> printed =
                words.stream().filter(word -> word.order != Span.FILLED_IN).toList();
        drawsSpaces = printed.stream().anyMatch(word -> word.spacesAfter > 0)
                || printed.stream().allMatch(word -> word.tag != null);
    }

    static List<Line> of(List<Span> words, Rules rules) {
        var joiner = new Lines(words, rules);
        var lines = new ArrayList<Line>();
        List<Span> downward = words.stream()
                .sorted(Comparator.comparingDouble(word -> word.baseline))
                .toList();
        for (int start = 0, end = 0; start < downward.size(); start = end) {
            Span first = downward.get(start);
            while (end < downward.size()
                    && downward.get(end).baseline - first.baseline
                            <= SAME_BASELINE * Math.min(first.size, downward.get(end).size)) {
                end++;
            }
            joiner.add(downward.subList(start, end), lines);
        }
        return lines;
    }

    private void add(List<Span> level, List<Line> lines) {
        var words = new ArrayList<>(level);
        // The stroke to write on says nothing once it is written on.
        words.removeIf(word -> BLANK.matcher(word.text).matches()
                && level.stream()
                        .anyMatch(other -> other.gapTo(word) < -1
                                && !BLANK.matcher(other.text).matches()));
        // A watermark must not become a word of the line that it crosses.
        double smallest = words.stream().mapToDouble(word -> word.size).min().orElseThrow();
        List<Span> across = words.stream()
                .filter(word -> word.size > 2 * smallest
                        && words.stream()
                                .anyMatch(other -> 2 * other.size < word.size && other.gapTo(word) < -other.size))
                .toList();
        words.removeAll(across);
        words.sort(Comparator.comparingDouble(word -> word.left));
        lines.add(joined(words));
        if (!across.isEmpty()) {
            add(across, lines);
        }
    }

    private Line joined(List<Span> words) {
        var between = new ArrayList<@Nullable String>();
        for (int i = 0; i < words.size(); i++) {
            between.add(i == 0 ? null : between(words, i, between.getLast() == null));
        }
        var spans = new ArrayList<Span>();
        for (int i = 0; i < words.size(); i++) {
            if (between.get(i) instanceof String space) {
                spans.getLast().append(space, words.get(i));
            } else {
                spans.add(words.get(i));
            }
        }
        for (Span span : spans) {
            String text = LEADER.matcher(span.text.replace("~~ ~~", " "))
                    .replaceAll(leader -> leader.group().startsWith("_") ? "___" : " ... ");
            span.text = RightToLeft.turned(text.replace("  ", " ").strip(), RightToLeft.prevailsIn(Stream.of(span)));
        }
        return new Line(spans);
    }

    /** What joins a word to the one before, or null if it begins a span. */
    private @Nullable String between(List<Span> words, int at, boolean followsFirstWord) {
        Span left = words.get(at - 1);
        Span right = words.get(at);
        double gap = (right.left - left.right) / Math.max(left.size, right.size);
        int spaces = Math.max(left.spacesAfter, right.spacesBefore);
        boolean isTagged = left.tag != null && right.tag != null;
        if (isTagged
                ? !Objects.equals(left.tag, right.tag)
                : gap > 0.1 && (spaces == 0 || gap > 0.8) && rules.part(left, right)) {
            return null;
        }
        if (spaces == 0 && (gap < Words.LEAST_SPACE && gap > -0.5 || gap < 0.6 && isSpacedOut(words, at))) {
            return "";
        }
        double widest;
        if (isTagged) {
            widest = WIDEST_DRAWN_SPACE;
        } else if (followsFirstWord
                && LIST_MARK.matcher(left.text).matches()
                && !right.isNumber()
                && !LIST_MARK.matcher(right.text).matches()) {
            widest = 2;
        } else if (left.order == Span.FILLED_IN || right.order == Span.FILLED_IN) {
            widest = left.order == right.order
                    ? 0
                    : right.text.startsWith("[") || left.text.endsWith("]") ? WIDEST_UNDRAWN_SPACE : 0.5;
        } else if (spaces == 1 && isJustified(words, at)) {
            widest = WIDEST_DRAWN_SPACE;
        } else {
            widest = spaces == 0 && drawsSpaces
                    ? 0.2
                    : drawsSpaces && left.endsLine && !left.monospaced ? 0.4 : WIDEST_UNDRAWN_SPACE;
        }
        return gap < widest ? " " : null;
    }

    /** Justifying widens all spaces of a line alike. A space at the end of a cell does not. */
    private static boolean isJustified(List<Span> words, int at) {
        double gap = words.get(at).gapTo(words.get(at - 1));
        Span left = words.get(at - 1);
        Span right = words.get(at);
        double[] others = IntStream.of(at - 2, at - 1, at + 1, at + 2)
                .filter(i -> i > 0
                        && i < words.size()
                        && words.get(i - 1).spacesAfter + words.get(i).spacesBefore > 0
                        && !words.get(i - 1).endsLine)
                .mapToDouble(i -> words.get(i).gapTo(words.get(i - 1)))
                .toArray();
        return !(left.isNumber() && right.isNumber() && gap > left.size)
                && (others.length == 0 && right.order == left.order + 1
                        || DoubleStream.of(others).anyMatch(other -> Math.abs(other - gap) < 1.5));
    }

    /** A heading's letters may stand as far apart as words. */
    private boolean isSpacedOut(List<Span> words, int at) {
        IntPredicate isLetter = i -> i >= 0
                && i < words.size()
                && words.get(i).text.length() == 1
                && Character.isLetter(words.get(i).text.charAt(0));
        return drawsSpaces
                && isLetter.test(at - 1)
                && isLetter.test(at)
                && (isLetter.test(at - 2) || isLetter.test(at + 1));
    }
}
