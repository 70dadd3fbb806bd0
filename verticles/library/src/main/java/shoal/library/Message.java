package shoal.library;

import java.util.List;
import java.util.Objects;

/**
 * One message of a conversation. Its text never becomes a control token of the model.
 *
 * @param role who speaks
 * @param text what is said, perhaps nothing
 * @param thought what the assistant thought before; else empty
 * @param toolCalls the tools that the assistant calls
 * @param toolCallId the call that a tool's result answers; else empty
 */
public record Message(Role role, String text, String thought, List<ToolCall> toolCalls, String toolCallId) {
    /** Who speaks. */
    public enum Role {
        /** The program instructs the model. */
        SYSTEM,
        /** The user speaks. */
        USER,
        /** The model replies. */
        ASSISTANT,
        /** A tool gives its result. */
        TOOL
    }

    /** Refuses null. */
    public Message {
        Objects.requireNonNull(role, "role");
        Objects.requireNonNull(text, "text");
        Objects.requireNonNull(thought, "thought");
        Objects.requireNonNull(toolCallId, "toolCallId");
        toolCalls = List.copyOf(toolCalls);
    }

    /**
     * {@return a system message}
     *
     * @param text the instructions
     */
    public static Message system(String text) {
        return new Message(Role.SYSTEM, text, "", List.of(), "");
    }

    /**
     * {@return a user's message}
     *
     * @param text what the user says
     */
    public static Message user(String text) {
        return new Message(Role.USER, text, "", List.of(), "");
    }

    /**
     * {@return an earlier reply of the model}
     *
     * @param text what it said
     */
    public static Message assistant(String text) {
        return new Message(Role.ASSISTANT, text, "", List.of(), "");
    }

    /**
     * {@return the result of a tool}
     *
     * @param toolCallId the {@link ToolCall#id} that it answers
     * @param text the result
     */
    public static Message toolResult(String toolCallId, String text) {
        return new Message(Role.TOOL, text, "", List.of(), toolCallId);
    }
}
