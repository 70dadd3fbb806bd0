package shoal.verticles.api.generation;

import java.nio.charset.StandardCharsets;
import java.util.UUID;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A stretch of a reply of one kind: text, a thought, or one tool call. It grows until the next one begins. */
public final class ContentBlock {
    public enum Kind {
        TEXT,
        THOUGHT,
        CALL
    }

    private final Kind kind;
    private final int index;
    private final String id;
    private final String tool;
    private final StringBuilder text = new StringBuilder();
    private boolean valid;

    ContentBlock(Kind kind, int index, String generation, String tool) {
        this.kind = kind;
        this.index = index;
        this.tool = tool;
        // The id is derived, so that a coordinator that takes a stream over tells the same one.
        id = UUID.nameUUIDFromBytes((generation + "/" + index).getBytes(StandardCharsets.UTF_8))
                .toString()
                .replace("-", "")
                .substring(0, 24);
    }

    public Kind kind() {
        return kind;
    }

    /** The position among all blocks of the reply. */
    public int index() {
        return index;
    }

    public String id() {
        return id;
    }

    /** The name of the called tool; empty for other kinds. */
    public String tool() {
        return tool;
    }

    /** The text so far; a call's arguments as JSON text. */
    public String text() {
        return text.toString();
    }

    /** The arguments of a call that ended well; null for any other block. */
    public @Nullable JsonNode arguments() {
        try {
            return valid ? JsonMapper.shared().readTree(text()) : null;
        } catch (JacksonException beyondTheParsersLimits) {
            return null;
        }
    }

    /** Shows a call without {@link #arguments} to a client whose API has no form for it. */
    public String brokenCall() {
        return "[The model's call of " + tool + " has no complete JSON arguments: " + text + "]";
    }

    void append(String more) {
        text.append(more);
    }

    void endCall(boolean isValid) {
        valid = isValid;
    }
}
