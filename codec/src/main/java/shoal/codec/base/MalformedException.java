package shoal.codec.base;

/**
 * Bytes from outside are not what their format says. The message is one line: what was found, and what is allowed. A
 * stranger's words in it are made harmless: control and format characters become '?', and they are abridged to 500 characters.
 */
public final class MalformedException extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private static final int MAX_CHARACTERS = 500;

    public MalformedException(String message) {
        super(oneLine(message));
    }

    /** A message that ends with that of a malformed cause keeps it whole, since it is bounded already. */
    public MalformedException(String message, Throwable cause) {
        super(oneLine(message, cause), cause);
    }

    private MalformedException(StringBuilder whole) {
        super(whole.toString());
    }

    /** @param allowed our own words, such as a long list of what is supported; they are not abridged */
    public static MalformedException listing(String found, String allowed) {
        return new MalformedException(new StringBuilder(oneLine(found)).append(allowed));
    }

    private static String oneLine(String message, Throwable cause) {
        String inner = cause instanceof MalformedException ? String.valueOf(cause.getMessage()) : "";
        int start = message.length() - (message.endsWith(inner) ? inner.length() : 0);
        return oneLine(message.substring(0, start)) + message.substring(start);
    }

    static String oneLine(String message) {
        var line = new StringBuilder();
        for (char c : Bounds.abridge(message, MAX_CHARACTERS).toCharArray()) {
            switch (Character.getType(c)) {
                case Character.CONTROL, Character.FORMAT, Character.LINE_SEPARATOR, Character.PARAGRAPH_SEPARATOR ->
                    line.append('?');
                default -> line.append(c);
            }
        }
        return line.toString();
    }
}
