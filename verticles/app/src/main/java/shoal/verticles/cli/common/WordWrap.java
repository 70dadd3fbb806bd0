package shoal.verticles.cli.common;

import java.util.function.IntSupplier;
import org.jline.utils.WCWidth;

/**
 * Breaks a streaming text between words. Nothing is held back, since a slow model's pieces should show at once: a word that reaches the
 * edge is erased, and written again in the next line. Fenced code and words longer than a line are left to the terminal, so that they can
 * be copied.
 */
public final class WordWrap {
    private static final int TAB = 8;
    private static final String FENCE = "```";

    private final IntSupplier columns;
    private final StringBuilder word = new StringBuilder();
    private int wordWidth;
    private int column;
    private boolean afterWide;
    private boolean isFirstWord = true;
    private boolean inCode;

    /** @param columns is asked for each piece, since the window may change */
    public WordWrap(IntSupplier columns) {
        this.columns = columns;
    }

    /** Returns what to print, with control sequences. The piece's own control characters are escaped. */
    public String next(String piece) {
        int edge = Math.max(2, columns.getAsInt());
        column %= edge; // A window that has shrunk has broken the line.
        var shown = new StringBuilder();
        Terminal.escape(piece).codePoints().forEach(point -> put(point, edge, shown));
        return shown.toString();
    }

    /** The last column stays empty, because terminals differ in where the cursor is after it. */
    private void put(int point, int edge, StringBuilder shown) {
        if (point == '\n' || point == '\r') {
            endWord();
            column = 0;
            isFirstWord = true;
        } else if (point == ' ' || point == '\t') {
            endWord();
            int next = point == ' ' ? column + 1 : column + TAB - column % TAB;
            if (next >= edge && !inCode) {
                return; // The next word begins a line.
            }
            column = next % edge;
        } else {
            int width = Math.max(0, WCWidth.wcwidth(point));
            // Chinese and Japanese have no spaces, and may break anywhere but before punctuation.
            if (width > 0 && (width > 1 || afterWide) && !isClosing(point)) {
                endWord();
            }
            afterWide = width == 0 ? afterWide : width > 1;
            if (!inCode && column + width >= edge && wordWidth < column) {
                shown.append(wordWidth == 0 ? "" : "\033[" + wordWidth + "D\033[K")
                        .append('\n')
                        .append(word);
                column = wordWidth;
            }
            word.appendCodePoint(point);
            wordWidth += width;
            column = column + width > edge ? width : (column + width) % edge;
            inCode ^= isFirstWord && FENCE.contentEquals(word);
        }
        shown.appendCodePoint(point);
    }

    private static boolean isClosing(int point) {
        return Character.getType(point) == Character.OTHER_PUNCTUATION
                || Character.getType(point) == Character.END_PUNCTUATION;
    }

    private void endWord() {
        isFirstWord &= word.isEmpty();
        word.setLength(0);
        wordWidth = 0;
    }
}
