package shoal.library;

import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * One reply that is asked of a backend. Its parts are in OpenAI's form, which both the chat templates and the HTTP API read.
 *
 * @param prompt the text to continue; null for a chat
 * @param cacheKey the identity of a conversation, or null
 */
record Request(
        @Nullable String prompt,
        List<Message> messages,
        Options options,
        @Nullable Object cacheKey) {
    /** As in {@code shoal generate}: a model that was not tuned for chats seldom ends by itself. */
    private static final int COMPLETION_TOKENS = 128;

    static Request chat(List<Message> messages, Options options, @Nullable Object cacheKey) {
        if (messages.isEmpty()) {
            throw new IllegalArgumentException("there are no messages; give at least one");
        }
        if (options.toolbox().use() != Options.ToolUse.AUTO
                && options.toolbox().offered().isEmpty()) {
            throw new IllegalArgumentException(
                    "toolUse demands a call, but no tool is offered; add one to the options");
        }
        return new Request(null, List.copyOf(messages), options, cacheKey);
    }

    static Request completion(String prompt, Options options) {
        if (!options.toolbox().offered().isEmpty()) {
            throw new IllegalArgumentException("a completion cannot call tools; use chat");
        }
        return new Request(
                Objects.requireNonNull(prompt, "prompt"),
                List.of(),
                options.fields().containsKey("max_tokens") ? options : options.maxTokens(COMPLETION_TOKENS),
                null);
    }

    boolean isChat() {
        return prompt == null;
    }

    Request followedBy(List<Message> more) {
        return new Request(null, Stream.concat(messages.stream(), more.stream()).toList(), options, cacheKey);
    }

    boolean requiresCall() {
        return switch (options.toolbox().use()) {
            case AUTO -> false;
            case FIRST -> messages.getLast().role() != Message.Role.TOOL;
            case ALWAYS -> true;
        };
    }

    /** Null without tools, because some templates list even an empty list. */
    @Nullable List<?> tools() {
        return options.toolbox().offered().isEmpty()
                ? null
                : List.copyOf(options.toolbox().offered().values());
    }

    @Nullable Object schema() {
        return options.schema() instanceof Options.Schema schema ? schema.enforced() : null;
    }

    List<Map<String, Object>> messageObjects() {
        List<Map<String, Object>> objects =
                messages.stream().map(Request::object).toList();
        if (options.schema() instanceof Options.Schema schema) {
            String hint =
                    "\n\nAnswer in JSON that keeps to this schema: " + Json.PLAIN.writeValueAsString(schema.shown());
            objects.reversed().stream()
                    .filter(message -> "user".equals(message.get("role")))
                    .findFirst()
                    .ifPresent(message -> message.put("content", message.get("content") + hint));
        }
        return objects;
    }

    private static Map<String, Object> object(Message message) {
        Map<String, Object> object =
                Json.ordered("role", message.role().name().toLowerCase(Locale.ROOT), "content", message.text());
        if (!message.thought().isEmpty()) {
            object.put("reasoning_content", message.thought());
        }
        if (!message.toolCalls().isEmpty()) {
            object.put(
                    "tool_calls",
                    message.toolCalls().stream().map(Request::object).toList());
        }
        if (!message.toolCallId().isEmpty()) {
            object.put("tool_call_id", message.toolCallId());
        }
        return object;
    }

    private static Map<String, Object> object(ToolCall call) {
        return Json.ordered(
                "id",
                call.id(),
                "type",
                "function",
                "function",
                Json.ordered("name", call.name(), "arguments", call.arguments()));
    }
}
