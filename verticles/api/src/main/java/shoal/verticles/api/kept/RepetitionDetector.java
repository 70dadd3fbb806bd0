package shoal.verticles.api.kept;

import java.util.regex.Pattern;

/**
 * Notices that a growing text ends in one passage, repeated back to back. Only exact repeats count, so a table, code or a song with a
 * refrain is no loop as long as anything in it changes.
 */
final class RepetitionDetector {
    /** A rule, a row of zeros or an empty table repeats a short passage very often, but ends before this length. */
    static final int LEAST_CHARS = 4000;

    /** A text that was cut off anyway loses nothing by a wrong verdict, so less evidence is enough. */
    private static final int CUT_OFF_DIVISOR = 4;

    /** The text is searched each time that it has grown by one part in so many, which keeps the total cost linear. */
    private static final int GROWTH_PARTS = 16;

    /** A model that loops in a list goes on counting its items. */
    private static final Pattern LIST_NUMBER = Pattern.compile("(?m)^ {0,8}\\d{1,6}[.)] ");

    private final CharSequence text;
    private final int mostRepeats;
    private int nextSearch = LEAST_CHARS;

    /** @param text its owner appends to it */
    RepetitionDetector(CharSequence text, int mostRepeats) {
        this.text = text;
        this.mostRepeats = mostRepeats;
    }

    /** Call it whenever the text has grown. */
    boolean loops() {
        if (text.length() < nextSearch) {
            return false;
        }
        nextSearch = text.length() + text.length() / GROWTH_PARTS;
        return endsInRepeats(mostRepeats, LEAST_CHARS);
    }

    /** Call it when the text has reached its limit of tokens, as a long passage does before it has come often enough. */
    boolean wasCutOffInLoop() {
        return endsInRepeats(Math.max(2, mostRepeats / CUT_OFF_DIVISOR), LEAST_CHARS / CUT_OFF_DIVISOR);
    }

    /** Knuth, Morris and Pratt's prefix function, taken from the end, gives the shortest period of every suffix. */
    private boolean endsInRepeats(int allowed, int leastChars) {
        String plain = LIST_NUMBER.matcher(text).replaceAll("1. ");
        int last = plain.length() - 1;
        int[] borders = new int[plain.length()];
        int border = 0;
        for (int i = 1; i <= last; i++) {
            while (border > 0 && plain.charAt(last - i) != plain.charAt(last - border)) {
                border = borders[border - 1];
            }
            if (plain.charAt(last - i) == plain.charAt(last - border)) {
                border++;
            }
            borders[i] = border;
            int length = i + 1;
            if (length >= leastChars && length / (length - border) > allowed) {
                return true;
            }
        }
        return false;
    }
}
