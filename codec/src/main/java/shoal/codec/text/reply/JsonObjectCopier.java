package shoal.codec.text.reply;

/** Copies one JSON or Python object as it was written. Only raw line ends and tabs in strings, a common slip of models, are escaped. */
final class JsonObjectCopier {
    private final BracketTracker brackets = new BracketTracker("\"'");

    /** Consumes what it can. Returns true after the last bracket, or before a closing marker that has come in its place. */
    boolean copy(LookaheadBuffer in, StringBuilder json) {
        while (in.ready()) {
            if (!brackets.inString() && (in.peek() == '<' || in.peek() == '`')) {
                return true;
            }
            add(in.next(), json);
            if (isWhole()) {
                return true;
            }
        }
        return false;
    }

    void add(char c, StringBuilder json) {
        if (c < ' ' && brackets.inString()) {
            LiteralConverter.escape(c, json);
        } else {
            json.append(c);
        }
        brackets.accept(c);
    }

    boolean isWhole() {
        return brackets.balanced();
    }
}
