package shoal.verticles.cli.model;

import java.io.File;
import java.io.IOException;
import java.util.Locale;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/**
 * What the user has entered, in one line or several.
 *
 * @param command such as {@code /set}; empty for a message
 * @param text the message, or what follows the command
 */
record ChatEntry(String command, String text) {
    private static final String QUOTES = "\"\"\"";
    private static final Pattern COMMAND = Pattern.compile("(?Us)\\s*(/(?:\\p{L}+|\\?))(?:\\s+(.*))?");

    /** The commands whose text may have several lines, up to where it begins. */
    private static final Pattern BEFORE_LINES = Pattern.compile("(?Ui)\\s*/(?:system|set\\s+(?:system|format))\\s+");

    /** Null at the end of the input. */
    static @Nullable ChatEntry read(ChatInput in) throws IOException {
        String line = in.line(ChatInput.FIRST_SIGN);
        if (line == null) {
            return null;
        }
        Matcher head = BEFORE_LINES.matcher(line);
        String before = head.lookingAt() ? head.group() : "";
        String rest = line.substring(before.length()).stripLeading();
        // Quotes that close before the end belong to the text, as those of a pasted docstring do.
        int closing = rest.indexOf(QUOTES, QUOTES.length());
        if (rest.startsWith(QUOTES) && (closing < 0 || rest.substring(closing).matches("\"+\\s*"))) {
            String text = quoted(rest.substring(QUOTES.length()), in);
            return before.isEmpty() ? new ChatEntry("", text) : of(before + text);
        }
        var text = new StringBuilder();
        while (line != null && line.endsWith("\\")) {
            text.append(line, 0, line.length() - 1).append('\n');
            line = in.line(ChatInput.NEXT_SIGN);
        }
        return of(text + Objects.requireNonNullElse(line, ""));
    }

    private static String quoted(String first, ChatInput in) throws IOException {
        var text = new StringBuilder();
        String line = first;
        while (line != null && !line.stripTrailing().endsWith(QUOTES)) {
            text.append(line).append('\n');
            line = in.line(ChatInput.NEXT_SIGN);
        }
        if (line != null) {
            text.append(line, 0, line.lastIndexOf(QUOTES));
        }
        return text.toString().replaceFirst("^\\s*\n", "").stripTrailing();
    }

    /** Comments, paths and pasted lines may begin with a slash too. */
    private static ChatEntry of(String text) {
        Matcher command = COMMAND.matcher(text);
        if (command.matches()) {
            String word = command.group(1).toLowerCase(Locale.ROOT);
            boolean isMessage =
                    text.strip().contains("\n") && !BEFORE_LINES.matcher(text).lookingAt()
                            || !ChatLoop.COMMANDS.contains(word) && new File(command.group(1)).exists();
            if (!isMessage) {
                return new ChatEntry(
                        word, Objects.requireNonNullElse(command.group(2), "").replaceFirst("(?U)\\s+$", ""));
            }
        }
        return new ChatEntry("", text);
    }
}
