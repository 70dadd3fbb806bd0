package shoal.verticles.document;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import shoal.verticles.document.layout.Notation;

/** Writes a table whose cells may span columns and rows, so that a covered place differs from an empty cell. */
final class Table {
    private static final int MAX_SPAN = 64;

    /** A model finds a value best in its own row. A longer one would cost its tokens again in each. */
    private static final int MAX_REPEATED = 60;

    private final Map<Integer, String> lastInColumn = new HashMap<>();
    private final List<String> row = new ArrayList<>();
    private int cells;

    /** Of the next cell, from 0. */
    int column() {
        return row.size();
    }

    void cell(String text, int columns) {
        // Lines keep a mark between them, or 12 above 500 would become 12 500.
        String value =
                text.lines().map(String::strip).filter(line -> !line.isEmpty()).collect(Collectors.joining("<br>"));
        lastInColumn.put(column(), value);
        row.add(value);
        for (int i = 1; i < Math.min(columns, MAX_SPAN); i++) {
            cellFromLeft();
        }
        cells++;
    }

    /** The cell on the left goes on. */
    void cellFromLeft() {
        lastInColumn.remove(column());
        row.add(row.isEmpty() || row.getLast().isEmpty() ? "" : "[as left]");
    }

    /** The cell of the row above goes on. */
    void cellFromAbove(int columns) {
        String above = lastInColumn.getOrDefault(column(), "");
        cell(above.length() > MAX_REPEATED ? "[as above]" : above, columns);
    }

    /** Returns the row's line. */
    String endRow() {
        String line = row.isEmpty() ? "" : Notation.row(cells == 1 ? row.subList(0, 1) : row) + "\n";
        row.clear();
        cells = 0;
        return line;
    }
}
