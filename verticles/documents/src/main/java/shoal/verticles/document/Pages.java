package shoal.verticles.document;

import java.util.StringJoiner;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;

/** @param typed as in a dialog for printing, such as {@code 1-3, 7, 10-}; empty for all */
public record Pages(String typed) {
    private static final Pattern RANGE = Pattern.compile("([1-9]\\d{0,5})(-([1-9]\\d{0,5})?)?");
    private static final int MAX_LENGTH = 200;
    public static final Pages ALL = new Pages("");

    /** @throws MalformedException if it names no pages */
    public Pages {
        String given = Bounds.abridge(typed.strip(), MAX_LENGTH);
        typed = given.replaceAll("\\s*[-–—]\\s*", "-").replaceAll("[\\s,;]+", ",");
        if (!typed.isEmpty()
                && (typed.equals(",")
                        || !Stream.of(typed.split(","))
                                .map(RANGE::matcher)
                                .allMatch(range -> range.matches() && first(range) <= last(range)))) {
            throw new MalformedException("\"" + given + "\" names no pages. Write them like 1-3,7.");
        }
    }

    private static int first(MatchResult range) {
        return Integer.parseInt(range.group(1));
    }

    private static int last(MatchResult range) {
        return range.group(2) == null
                ? first(range)
                : range.group(3) == null ? Integer.MAX_VALUE : Integer.parseInt(range.group(3));
    }

    /** Those that a document of so many pages has, from 1. */
    IntStream of(int count) {
        return typed.isEmpty()
                ? IntStream.rangeClosed(1, count)
                : RANGE.matcher(typed)
                        .results()
                        .flatMapToInt(range -> IntStream.rangeClosed(first(range), Math.min(count, last(range))))
                        .distinct()
                        .sorted();
    }

    /** Such as "pages 1-3, 7". @param numbers rising */
    static String named(int... numbers) {
        var ranges = new StringJoiner(", ", numbers.length == 1 ? "page " : "pages ", "");
        for (int first = 0, i = 0; i < numbers.length; i++) {
            if (i + 1 == numbers.length || numbers[i + 1] > numbers[i] + 1) {
                ranges.add(numbers[first] + (first < i ? "-" + numbers[i] : ""));
                first = i + 1;
            }
        }
        return Bounds.abridge(ranges.toString(), MAX_LENGTH);
    }
}
