package shoal.core.models;

import java.util.List;
import java.util.Locale;
import java.util.OptionalLong;
import shoal.codec.base.TimeLeft;

/**
 * How far one prompt is prefilled. Commands, the page and streams all show its {@link #text}.
 *
 * @param user whose prompt it is. Its length is nobody else's business
 * @param machines the names of those that prefill it
 * @param hindrance what slows it; empty for nothing
 */
public record PromptProgress(
        long request,
        String user,
        int read,
        int tokens,
        List<String> machines,
        OptionalLong secondsLeft,
        String hindrance) {
    /** A sentence without a full stop. */
    public String text() {
        String others = String.join(", ", machines.subList(0, machines.size() - 1));
        return String.format(Locale.ROOT, "reading a prompt: %,d of %,d tokens, on ", read, tokens)
                + (others.isEmpty() ? "" : others + " and ")
                + machines.getLast()
                + (secondsLeft.isEmpty() ? "" : ", " + TimeLeft.text(secondsLeft.getAsLong()))
                + (hindrance.isEmpty() ? "" : "; slowed by " + hindrance);
    }
}
