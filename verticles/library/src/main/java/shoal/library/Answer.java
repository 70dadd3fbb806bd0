package shoal.library;

import java.util.List;

/**
 * What the model has answered. It prints as its text.
 *
 * @param messages what the answer adds to a conversation: each round of tool calls with its results, and then the last reply
 * @param finish why the last reply ended
 * @param usage the tokens of all rounds together
 * @param model the name of the model's file
 */
public record Answer(List<Message> messages, Finish finish, Usage usage, String model) {
    /** Why a reply ended. */
    public enum Finish {
        /** The model ended it, or a stop text did. */
        STOP,
        /** It reached {@link Options#maxTokens} or the end of the context. */
        LENGTH,
        /** The model waits for the results of {@link Options#declareTool declared tools}. */
        TOOL_CALLS
    }

    /**
     * Counts of tokens.
     *
     * @param promptTokens of the whole prompt
     * @param cachedTokens of the prompt's tokens, those that came from a KV cache and were not computed again
     * @param generatedTokens of the reply, with its thoughts and tool calls
     */
    public record Usage(int promptTokens, int cachedTokens, int generatedTokens) {
        Usage plus(Usage other) {
            return new Usage(
                    promptTokens + other.promptTokens,
                    cachedTokens + other.cachedTokens,
                    generatedTokens + other.generatedTokens);
        }
    }

    /** Copies the messages. */
    public Answer {
        messages = List.copyOf(messages);
    }

    /** {@return the text of the last reply, without its thoughts} */
    public String text() {
        return messages.getLast().text();
    }

    /** {@return what a reasoning model thought before the last reply; else empty} */
    public String thought() {
        return messages.getLast().thought();
    }

    /** {@return the calls in the last reply, which have not been run} */
    public List<ToolCall> toolCalls() {
        return messages.getLast().toolCalls();
    }

    /** {@return the text} */
    @Override
    public String toString() {
        return text();
    }
}
