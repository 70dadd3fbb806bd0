package shoal.codec.base;

/**
 * Bytes from outside are not what their format says. The message is one line: what was found, and what is allowed. A
 * stranger's words in it are made harmless: control and format characters become '?', and it has at most 1,500 characters.
 */
public final class MalformedException extends RuntimeException {
    private static final long serialVersionUID = 1L;
    private static final int MAX_CHARACTERS = 1_500;

    public MalformedException(String message) {
        super(oneLine(message));
    }

    public MalformedException(String message, Throwable cause) {
        super(oneLine(message), cause);
    }

    private static String oneLine(String message) {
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
