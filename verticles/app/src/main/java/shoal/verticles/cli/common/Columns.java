package shoal.verticles.cli.common;

import java.util.Comparator;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Lays rows out as a table for the terminal, and makes them printable. */
public final class Columns {
    private static final int LEAST_WIDTH = 6;

    private Columns() {}

    public static String of(List<List<String>> rows) {
        return within(Integer.MAX_VALUE, List.of(), rows);
    }

    /** @param flexible the columns whose texts may be shortened, the widest first, until the table fits */
    public static String within(int width, List<Integer> flexible, List<List<String>> rows) {
        int[] widths = IntStream.range(0, rows.getFirst().size())
                .map(column -> rows.stream()
                        .mapToInt(row -> row.get(column).length())
                        .max()
                        .orElse(0))
                .toArray();
        for (int excess = IntStream.of(widths).sum() + 2 * (widths.length - 1) - width; excess > 0; excess--) {
            flexible.stream()
                    .filter(column -> widths[column] > LEAST_WIDTH)
                    .max(Comparator.comparingInt(column -> widths[column]))
                    .ifPresent(column -> widths[column]--);
        }
        return rows.stream()
                .map(row -> IntStream.range(0, widths.length)
                        .mapToObj(column -> cell(row.get(column), widths[column]))
                        .collect(Collectors.joining("  ")))
                .map(line -> ErrorLine.printable(line.stripTrailing()))
                .collect(Collectors.joining("\n"));
    }

    private static String cell(String text, int width) {
        String shown = text.length() <= width
                ? text
                : text.substring(0, width - (Character.isLowSurrogate(text.charAt(width - 1)) ? 2 : 1)) + "…";
        return shown + " ".repeat(width - shown.length());
    }
}
