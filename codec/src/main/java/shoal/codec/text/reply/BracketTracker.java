package shoal.codec.text.reply;

/** Follows the brackets and strings of a JSON or Python value, one character at a time. */
final class BracketTracker {
    private final String quotes;
    private int depth;
    private char openQuote;
    private boolean escaped;

    /** @param quotes the characters that open a string */
    BracketTracker(String quotes) {
        this.quotes = quotes;
    }

    void accept(char c) {
        if (escaped) {
            escaped = false;
        } else if (inString()) {
            escaped = c == '\\';
            openQuote = c == openQuote ? 0 : openQuote;
        } else if (quotes.indexOf(c) >= 0) {
            openQuote = c;
        } else if (c == '{' || c == '[' || c == '(') {
            depth++;
        } else if (c == '}' || c == ']' || c == ')') {
            depth--;
        }
    }

    boolean inString() {
        return openQuote != 0;
    }

    boolean balanced() {
        return depth <= 0 && !inString();
    }
}
