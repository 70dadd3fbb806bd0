package shoal.verticles.cli.common;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.function.IntUnaryOperator;
import java.util.function.ToIntFunction;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jline.utils.WCWidth;

/**
 * Lays rows out as a table that fits the terminal, and makes them printable. A cell that is too wide goes on in the next line, between
 * its words. Names are for typing, so no word is broken: a long one takes the room of the cells beside it, which move down. A file or a
 * program gets each row in one line.
 */
public final class Columns {
    private static final int LEAST_WIDTH = 6;
    private static final int GAP = 2;

    /** Prose in a narrower column is hard to read, so long names give way first. */
    private static final int PROSE_WIDTH = 16;

    /** One such name must not squeeze all other rows. */
    private static final int LONG_NAME = 32;

    private Columns() {}

    public static String of(TerminalSize screen, List<List<String>> rows) {
        return shortening(screen, List.of(), rows);
    }

    /** For a table whose released layout has fixed widths, which a program still gets. @param format of one row's cells */
    public static String of(TerminalSize screen, List<List<String>> rows, String format) {
        return screen.columns() < Integer.MAX_VALUE
                ? of(screen, rows)
                : rows.stream()
                        .map(row -> ErrorLine.printable(String.format(Locale.ROOT, format, row.toArray())
                                .stripTrailing()))
                        .collect(Collectors.joining(System.lineSeparator()));
    }

    /** For a list that must also fit the screen's height. @param shortened the columns whose texts lose their ends instead */
    public static String shortening(TerminalSize screen, List<Integer> shortened, List<List<String>> rows) {
        List<List<String>> cells = rows.stream()
                .map(row -> row.stream().map(ErrorLine::printable).toList())
                .toList();
        int[] widths = widest(cells, Columns::width);
        int[] words =
                widest(cells, cell -> words(cell).mapToInt(Columns::width).max().orElse(0));
        narrow(widths, screen, column -> shortened.contains(column) ? LEAST_WIDTH : Integer.MAX_VALUE);
        int[] usual = widest(cells, cell -> words(cell).anyMatch(word -> width(word) > LONG_NAME) ? 0 : width(cell));
        narrow(widths, screen, column -> Math.max(usual[column], PROSE_WIDTH));
        narrow(widths, screen, column -> Math.max(words[column], PROSE_WIDTH));
        narrow(widths, screen, _ -> PROSE_WIDTH);
        narrow(widths, screen, column -> Math.min(words[column], PROSE_WIDTH));
        narrow(widths, screen, _ -> LEAST_WIDTH);
        return cells.stream()
                .map(row -> row(
                        IntStream.range(0, widths.length)
                                .mapToObj(column -> shortened.contains(column)
                                        ? List.of(cut(row.get(column), widths[column]))
                                        : wrapped(row.get(column), widths[column]))
                                .toList(),
                        widths,
                        screen.columns()))
                .collect(Collectors.joining("\n"));
    }

    private static int[] widest(List<List<String>> cells, ToIntFunction<String> measure) {
        return IntStream.range(0, cells.getFirst().size())
                .map(column -> cells.stream()
                        .mapToInt(row -> measure.applyAsInt(row.get(column)))
                        .max()
                        .orElse(0))
                .toArray();
    }

    /** Takes from the widest column that is above its floor, until the table fits. */
    private static void narrow(int[] widths, TerminalSize screen, IntUnaryOperator floor) {
        for (long excess = IntStream.of(widths).sum() + GAP * (widths.length - 1L) - screen.columns();
                excess > 0;
                excess--) {
            IntStream.range(0, widths.length)
                    .filter(column -> widths[column] > floor.applyAsInt(column))
                    .boxed()
                    .max(Comparator.comparingInt(column -> widths[column]))
                    .ifPresent(column -> widths[column]--);
        }
    }

    private static String row(List<List<String>> cells, int[] widths, int edge) {
        var lines = new ArrayList<>(List.of(""));
        int start = 0;
        int top = 0;
        for (int column = 0; column < widths.length; start += widths[column++] + GAP) {
            int line = top;
            for (String text : cells.get(column)) {
                int at = Math.clamp(edge - width(text), 0, start);
                while (line < lines.size() && !lines.get(line).isEmpty() && width(lines.get(line)) + GAP > at) {
                    line++;
                }
                if (text.isBlank()) {
                    continue;
                }
                if (line == lines.size()) {
                    lines.add("");
                }
                top = text.equals(cells.get(column).getFirst()) ? line : top;
                lines.set(line, lines.get(line) + " ".repeat(at - width(lines.get(line))) + text);
                line++;
            }
        }
        return lines.stream().map(String::stripTrailing).collect(Collectors.joining("\n"));
    }

    /** An indentation stays with the first word, and a unit with its number. */
    private static Stream<String> words(String cell) {
        return Stream.of(cell.split("(?<=\\S) (?!([kMGT]?B|%)(\\W|$))"));
    }

    private static List<String> wrapped(String cell, int width) {
        if (width(cell) <= width) {
            return List.of(cell);
        }
        var lines = new ArrayList<String>();
        words(cell)
                .forEach(word -> lines.add(
                        !lines.isEmpty() && width(lines.getLast()) + 1 + width(word) <= width
                                ? lines.removeLast() + " " + word
                                : word));
        return lines;
    }

    private static String cut(String text, int width) {
        if (width(text) <= width) {
            return text;
        }
        int end = 0;
        while (width(text.substring(0, text.offsetByCodePoints(end, 1))) < width) {
            end = text.offsetByCodePoints(end, 1);
        }
        return text.substring(0, end) + "…";
    }

    private static int width(String text) {
        return text.codePoints()
                .map(point -> Math.max(0, WCWidth.wcwidth(point)))
                .sum();
    }
}
