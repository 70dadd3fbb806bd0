package shoal.verticles.document.layout;

import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Text on one baseline: first a word, and then all that stands between two wide gaps. */
final class Span {
    /** The order of what is laid over the page, which says nothing about what belongs together. */
    static final int FILLED_IN = -1;

    private static final int IN_TURN = 4;
    private static final Pattern NUMBER =
            Pattern.compile("(?:[A-Z]{3} )?[^\\p{L}\\d]*\\d[^\\p{L}]*(?:[A-Z]{2,3}|kr\\.?)?");

    /** From left to right, until {@link Lines} has finished the span. */
    String text;

    double left;
    double right;
    double baseline;
    double size;

    /** When its first and its last word were drawn. */
    int order;

    int lastOrder;

    /** The spaces that were drawn around it. */
    int spacesBefore;

    int spacesAfter;

    /** Whether the next word was drawn lower down. */
    boolean endsLine;

    boolean monospaced;
    Sheet.@Nullable Tag tag;

    Span(String text, double left, double right, double baseline, double size, int order) {
        this.text = text;
        this.left = left;
        this.right = right;
        this.baseline = baseline;
        this.size = size;
        this.order = order;
        lastOrder = order;
    }

    void append(String between, Span next) {
        text += between + next.text;
        right = Math.max(right, next.right);
        size = Math.max(size, next.size);
        spacesAfter = next.spacesAfter;
        monospaced &= next.monospaced;
        // A word that was drawn much later, as a browser's positioned one, says nothing about its span.
        if (order == FILLED_IN || next.order != FILLED_IN && next.order < order - IN_TURN) {
            order = next.order;
            lastOrder = next.lastOrder;
        } else if (next.order != FILLED_IN && next.order <= lastOrder + IN_TURN) {
            order = Math.min(order, next.order);
            lastOrder = Math.max(lastOrder, next.lastOrder);
        }
        tag = tag == null ? next.tag : tag;
    }

    double width() {
        return right - left;
    }

    /** Half way up its small letters. */
    double middle() {
        return baseline - 0.3 * size;
    }

    boolean overlaps(double from, double to) {
        return left < to && from < right;
    }

    /** Negative if the two overlap. */
    double gapTo(Span other) {
        return Math.max(other.left - right, left - other.right);
    }

    /** Also a date or a sum of money. */
    boolean isNumber() {
        return NUMBER.matcher(text).matches();
    }

    boolean endsSentence() {
        return ".!?:。！？".indexOf(text.charAt(text.length() - 1)) >= 0;
    }

    /** Whether the next line reads like the rest of this one's sentence. */
    boolean runsOnInto(Span next) {
        int first = next.text.codePointAt(0);
        return !endsSentence() && Character.isLetter(first) && !Character.isUpperCase(first) || text.endsWith(",");
    }
}
