package shoal.codec.text.reply;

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
final class LookaheadBuffer {
    private final StringBuilder text = new StringBuilder();
    private final Map<Pattern, Matcher> matchers = new IdentityHashMap<>();
    private int position;
    private int limit;
    private int mark = -1;
    private long dropped;
    private boolean cutOff;
    private boolean waits;
    private boolean ended;
    private String taken = "";
    private String captured = "";

    void append(String piece) {
        int used = mark < 0 ? position : mark;
        text.delete(0, used).append(piece);
        dropped += used;
        position -= used;
        mark = Math.min(mark, 0);
        limit = text.length();
        waits = false;
    }

    /** @param finished whether the model has ended its turn; else {@link Marker#END} matches nowhere */
    void end(boolean finished) {
        ended = true;
        cutOff = !finished;
        waits = false;
        text.append(' '); // Without anchoring bounds, the limit is then not the end of the text.
    }

    /** How many characters of the reply have been consumed. */
    long position() {
        return dropped + position;
    }

    /** Keeps the text from here on, until {@link #unmark} or {@link #returnToMark}. */
    void mark() {
        mark = position;
    }

    void unmark() {
        mark = -1;
    }

    void returnToMark() {
        position = mark;
        mark = -1;
    }

    /** Whether the text that was consumed since a position after the mark holds the pattern. */
    boolean hasPassed(Pattern pattern, long since) {
        return pattern.matcher(text).region((int) (since - dropped), position).find();
    }

    /** Whether the model has ended its turn. */
    boolean isFinished() {
        return ended && !cutOff;
    }

    /** Whether a test is undecided. */
    boolean waits() {
        return waits;
    }

    /** Whether the reply has ended, and all of it has been consumed. */
    boolean isUsedUp() {
        return ended && position == limit;
    }

    /** Whether there is a character to consume, and no test is undecided. */
    boolean ready() {
        return !waits && position < limit;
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
        position = limit;
        return true;
    }

    /** The text that was taken last. */
    String taken() {
        return taken;
    }

    /** The name or key in the text that matched last. */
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
        if (!found || waits) {
            return null;
        }
        captured = IntStream.rangeClosed(1, matcher.groupCount())
                .mapToObj(matcher::group)
                .filter(Objects::nonNull)
                .findFirst()
                .orElse("");
        return matcher;
    }

    private Matcher matcher(Pattern pattern) {
        return matchers.computeIfAbsent(pattern, _ -> pattern.matcher(text))
                .region(position, limit)
                .useAnchoringBounds(!cutOff);
    }
}
