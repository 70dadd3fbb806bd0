package shoal.codec.text.reply;

import org.jspecify.annotations.Nullable;

/**
 * Which tool calls a request allows.
 *
 * @param name the one tool that must be called, or null for any
 * @param parallel whether a reply may hold several calls
 */
public record ToolChoice(Mode mode, @Nullable String name, boolean parallel) {
    public static final ToolChoice AUTO = new ToolChoice(Mode.AUTO, null, true);

    public enum Mode {
        AUTO,
        NONE,
        REQUIRED
    }
}
