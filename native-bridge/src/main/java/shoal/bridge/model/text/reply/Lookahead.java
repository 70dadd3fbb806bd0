package shoal.bridge.model.text.reply;

import java.util.IdentityHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * The text that a parser has received and not yet consumed. When a pattern cannot be decided without more text, the lookahead
 * <em>waits</em>: every test then fails until more has come. So no decision depends on how the reply was cut into pieces.
 */
final class Lookahead {
    private final StringBuilder text = new StringBuilder();
    private final Map<Pattern, Matcher> matchers = new IdentityHashMap<>();
    private int position;
    private boolean waits;
    private boolean ended;
    private String taken = "";
    private String captured = "";

    void append(String piece) {
        text.delete(0, position).append(piece);
        position = 0;
        waits = false;
    }

    void end() {
        ended = true;
        waits = false;
    }

    /** Whether there is a character to consume, and no test is undecided. */
    boolean ready() {
        return !waits && position < text.length();
    }

    char peek() {
        return text.charAt(position);
    }

    char next() {
        return text.charAt(position++);
    }

    boolean at(Pattern pattern) {
        return match(pattern) != null;
    }

    /** Consumes the pattern if the text begins with it. */
    boolean take(Pattern pattern) {
        Matcher match = match(pattern);
        if (match == null) {
            return false;
        }
        position = match.end();
        taken = match.group();
        captured = IntStream.rangeClosed(1, match.groupCount())
                .mapToObj(match::group)
                .filter(Objects::nonNull)
                .findFirst()
                .orElse("");
        return true;
    }

    /** Whether the reply has ended in the middle of the pattern. */
    boolean isCutOff(Pattern pattern) {
        if (!ended) {
            return false;
        }
        Matcher matcher = matcher(pattern);
        return !matcher.lookingAt() && matcher.hitEnd();
    }

    /** Consumes the rest of the reply if that is so. */
    boolean takeCutOff(Pattern pattern) {
        if (!isCutOff(pattern)) {
            return false;
        }
        position = text.length();
        return true;
    }

    /** The text that was taken last. */
    String taken() {
        return taken;
    }

    /** The name or key in the text that was taken last. */
    String captured() {
        return captured;
    }

    private @Nullable Matcher match(Pattern pattern) {
        if (waits) {
            return null;
        }
        Matcher matcher = matcher(pattern);
        boolean found = matcher.lookingAt();
        waits = matcher.hitEnd() && !ended;
        return found && !waits ? matcher : null;
    }

    private Matcher matcher(Pattern pattern) {
        return matchers.computeIfAbsent(pattern, _ -> pattern.matcher(text)).region(position, text.length());
    }
}
