package shoal.codec.text.reply;

import java.util.List;
import java.util.Map;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;

/** Where the model continues in the conversation's last message, if the request asks for that and not for a new one. */
public enum Continuation {
    NONE,
    THOUGHT,
    TEXT;

    /** The variable that asks for it, under the name that transformers and vLLM use. */
    public static final String VARIABLE = "continue_final_message";

    /** @throws MalformedException if it is asked for, and the last message cannot be continued */
    public static Continuation of(List<?> messages, Map<String, ? extends @Nullable Object> variables) {
        if (!isAskedFor(variables)) {
            return NONE;
        }
        if (messages.isEmpty()
                || !(messages.getLast() instanceof Map<?, ?> last)
                || !"assistant".equals(last.get("role"))
                || last.get("tool_calls") instanceof List<?> calls && !calls.isEmpty()) {
            throw new MalformedException(VARIABLE + " needs a last message of the assistant, without tool calls");
        }
        if (!ToolPrompt.text(last).isEmpty()) {
            return TEXT;
        }
        return thought(last).isEmpty() ? NONE : THOUGHT;
    }

    static boolean isAskedFor(Map<String, ? extends @Nullable Object> variables) {
        return Boolean.TRUE.equals(variables.get(VARIABLE));
    }

    /**
     * Writes the message as far as the model had generated it. The template cannot: it would trim and close the message.
     *
     * @param inThought whether the prompt has opened a thought
     * @param markup is applied to the form's own text
     */
    String write(Map<?, ?> message, ReplySyntax form, boolean inThought, UnaryOperator<String> markup) {
        String thought = thought(message);
        String begun = (inThought || thought.isEmpty()
                        ? ""
                        : markup.apply(form.thoughtOpen().text()))
                + thought;
        if (this != TEXT) {
            return begun;
        }
        String close = inThought || !thought.isEmpty() ? form.thoughtClose().text() : "";
        return begun + markup.apply(close + form.textOpen().text()) + ToolPrompt.text(message);
    }

    private static String thought(Map<?, ?> message) {
        return message.get("reasoning_content") instanceof String thought ? thought : "";
    }
}
