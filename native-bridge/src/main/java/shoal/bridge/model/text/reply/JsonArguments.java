package shoal.bridge.model.text.reply;

/** Passes a JSON object on as it was written. Only raw line ends and tabs in strings, a common slip of models, are escaped. */
final class JsonArguments implements ArgumentReader {
    private final Brackets brackets = new Brackets("\"");

    @Override
    public boolean read(Lookahead in, StringBuilder json) {
        while (in.ready()) {
            if (!brackets.inString() && (in.peek() == '<' || in.peek() == '`')) {
                return true; // The closing marker has come before the last bracket.
            }
            char c = in.next();
            if (c < ' ' && brackets.inString()) {
                Literals.escape(c, json);
            } else {
                json.append(c);
            }
            brackets.accept(c);
            if (brackets.balanced()) {
                return true;
            }
        }
        return false;
    }
}
