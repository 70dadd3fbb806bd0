package shoal.codec.text;

import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.jinja.TemplateException;

/**
 * Finds out which forms of messages a template reads, by rendering small conversations and looking for their texts in
 * the result. Results are cached. This class is not thread-safe.
 */
final class ChatTemplateProbe {
    static final String FIRST = "probeAlpha";
    static final String SECOND = "probeBeta";

    /** Stands in for a request's tools, which may be long. */
    static final List<?> TOOLS = List.of(Map.of(
            "type",
            "function",
            "function",
            Map.of(
                    "name",
                    "probe",
                    "description",
                    "A probe.",
                    "parameters",
                    Map.of(
                            "type",
                            "object",
                            "properties",
                            Map.of("key", Map.of("type", "string", "description", "A key.")),
                            "required",
                            List.of("key")))));

    /** Mistral's templates insist on nine characters. */
    private static final String CALL_ID = "probe0001";

    private static final Map<String, String> OBJECT_ARGUMENTS = Map.of("key", "probeValue");
    private static final String TEXT_ARGUMENTS = "{\"key\": \"probeValue\"}";
    private static final Map<String, @Nullable Object> QUESTION = message("user", "question");
    private static final Map<String, @Nullable Object> ANSWER = message("assistant", "answer");
    private static final Map<String, @Nullable Object> FOLLOW_UP = message("user", "follow-up");

    private final Function<List<?>, String> template;
    private final Map<List<?>, String> rendered = new HashMap<>();
    private final boolean needsParts;

    ChatTemplateProbe(Function<List<?>, String> template) {
        this.template = template;
        needsParts = !renderAsGiven(List.of(message("user", FIRST))).contains(FIRST)
                && renderAsGiven(List.of(message("user", parts(FIRST)))).contains(FIRST);
    }

    /** Whether the template reads no other content than a list of parts. */
    boolean needsParts() {
        return needsParts;
    }

    /** Whether the template takes the texts out of a list of parts, where others would fail or print the list. */
    boolean readsParts(String role) {
        return render(conversation(role, parts(FIRST))).equals(render(conversation(role, FIRST)))
                && showsBoth(conversation(role, parts(FIRST, SECOND)));
    }

    /** A template that fails on any probe gets the benefit of the doubt. */
    boolean readsSystem() {
        return render(conversation("system", FIRST)).contains(FIRST)
                || render(List.of(QUESTION)).isEmpty();
    }

    /** Whether the template passes over a message of this role without a word. One that refuses it tells its own reason. */
    boolean dropsRole(String role) {
        Map<String, @Nullable Object> message = message(role, FIRST);
        List<String> prompts = Stream.of(
                        List.of(message, QUESTION),
                        List.of(QUESTION, message),
                        List.of(QUESTION, ANSWER, message),
                        List.of(QUESTION, message, FOLLOW_UP))
                .map(this::render)
                .filter(prompt -> !prompt.isEmpty())
                .toList();
        return !prompts.isEmpty() && prompts.stream().noneMatch(prompt -> prompt.contains(FIRST));
    }

    boolean readsSecondSystem() {
        return showsBoth(List.of(message("system", FIRST), message("system", SECOND), QUESTION));
    }

    /** A template that moves it to the top would change the prompt's beginning in each turn, which defeats the prefix cache. */
    boolean readsLaterSystem() {
        String prompt = render(List.of(
                message("system", FIRST),
                QUESTION,
                message("assistant", "probeAnswer"),
                message("system", SECOND),
                FOLLOW_UP));
        return prompt.contains(FIRST) && prompt.indexOf(SECOND) > prompt.indexOf("probeAnswer");
    }

    /** Whether the template pastes arguments in as they are, so that an object would fail or come out in Python's notation. */
    boolean needsTextArguments() {
        String content = needsNullBesideCalls() ? null : "";
        String ofObject = render(call(content, OBJECT_ARGUMENTS, "result"));
        return render(call(content, TEXT_ARGUMENTS, "result")).contains(TEXT_ARGUMENTS)
                && (!ofObject.contains("probeValue") || ofObject.contains("{'key'"));
    }

    /** Whether the template writes calls only for a message whose content is none. */
    boolean needsNullBesideCalls() {
        return !showsCall("") && showsCall(null);
    }

    /** The field from which the template reads the thoughts of a message like this one; null if it reads none or refuses them. */
    @Nullable String thoughtField(boolean hasText, boolean hasCalls) {
        for (String field : List.of("reasoning_content", "thinking", "reasoning", "tool_plan")) {
            List<Map<String, @Nullable Object>> turn = hasCalls ? call() : List.of(QUESTION, message("assistant", ""));
            turn.get(1).put(field, FIRST);
            if (hasText) {
                turn.get(1).put("content", SECOND);
            }
            if (render(turn).contains(FIRST)) {
                return field;
            }
        }
        return null;
    }

    /** Whether the template refuses ids of calls unless they have nine characters. */
    boolean needsShortIds() {
        String id = "call_" + CALL_ID;
        List<Map<String, @Nullable Object>> turn = call();
        turn.get(1).put("tool_calls", List.of(toolCall(id, arguments())));
        turn.get(2).put("tool_call_id", id);
        return render(turn).isEmpty() && !render(call()).isEmpty();
    }

    /** Whether the template writes a message's first call, and drops or refuses a second one. */
    boolean needsSingleCalls() {
        String single = render(call());
        List<Map<String, @Nullable Object>> turn = call();
        turn.get(1).put("tool_calls", List.of(toolCall(CALL_ID, arguments()), toolCall("probe0002", arguments())));
        String both = render(turn);
        return single.contains("probeValue") && both.indexOf("probeValue") == both.lastIndexOf("probeValue");
    }

    /** Whether the template refuses a user's message straight after a tool's result. */
    boolean needsAnswerAfterResult() {
        return render(Stream.concat(call().stream(), Stream.of(FOLLOW_UP)).toList())
                        .isEmpty()
                && !render(Stream.concat(call().stream(), Stream.of(ANSWER, FOLLOW_UP))
                                .toList())
                        .isEmpty();
    }

    /** Whether the template drops the calls of a message that has text. */
    boolean dropsCallsBesideText() {
        return !showsCall(FIRST) && showsCall(null);
    }

    private Object arguments() {
        return needsTextArguments() ? TEXT_ARGUMENTS : OBJECT_ARGUMENTS;
    }

    private List<Map<String, @Nullable Object>> call() {
        return call(needsNullBesideCalls() ? null : "", arguments(), "result");
    }

    private static Map<String, Object> toolCall(String id, Object arguments) {
        return Map.of("id", id, "type", "function", "function", Map.of("name", "probe", "arguments", arguments));
    }

    /** Whether the template fails on arguments that are no JSON object, such as those of a call that broke off. */
    boolean refusesBrokenArguments() {
        return render(call(needsNullBesideCalls() ? null : "", "{", "result")).isEmpty();
    }

    private boolean showsCall(@Nullable String content) {
        return Stream.of(OBJECT_ARGUMENTS, TEXT_ARGUMENTS)
                .anyMatch(
                        arguments -> render(call(content, arguments, "result")).contains("probeValue"));
    }

    private boolean showsBoth(List<Map<String, @Nullable Object>> messages) {
        String prompt = render(messages);
        return prompt.contains(FIRST) && prompt.contains(SECOND);
    }

    private List<Map<String, @Nullable Object>> conversation(String role, Object content) {
        return switch (role) {
            case "system" -> List.of(message(role, content), QUESTION);
            case "assistant" -> List.of(QUESTION, message(role, content), FOLLOW_UP);
            case "tool" -> call("", arguments(), content);
            default -> List.of(message("user", content));
        };
    }

    private static List<Map<String, @Nullable Object>> call(@Nullable String content, Object arguments, Object result) {
        Map<String, @Nullable Object> call = message("assistant", content);
        call.put("tool_calls", List.of(toolCall(CALL_ID, arguments)));
        Map<String, @Nullable Object> reply = message("tool", result);
        reply.put("tool_call_id", CALL_ID);
        reply.put("name", "probe");
        return List.of(QUESTION, call, reply);
    }

    private String render(List<Map<String, @Nullable Object>> messages) {
        return renderAsGiven(
                needsParts ? messages.stream().map(ChatTemplateProbe::withParts).toList() : messages);
    }

    /** Empty if the template fails. */
    private String renderAsGiven(List<?> messages) {
        return rendered.computeIfAbsent(messages, _ -> {
            try {
                return template.apply(messages);
            } catch (TemplateException refused) {
                return "";
            }
        });
    }

    private static Map<String, @Nullable Object> withParts(Map<String, @Nullable Object> message) {
        Map<String, @Nullable Object> copy = new LinkedHashMap<>(message);
        if (message.get("content") instanceof String text) {
            copy.put("content", parts(text));
        }
        return copy;
    }

    static List<?> parts(String... texts) {
        return Arrays.stream(texts)
                .map(text -> Map.of("type", "text", "text", text))
                .toList();
    }

    static Map<String, @Nullable Object> message(String role, @Nullable Object content) {
        Map<String, @Nullable Object> message = new LinkedHashMap<>();
        message.put("role", role);
        message.put("content", content);
        return message;
    }
}
