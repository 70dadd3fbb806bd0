package shoal.codec.text.reply;

import java.time.LocalDate;
import java.time.LocalDateTime;
import java.time.ZoneId;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.jinja.TemplateException;

/** Renders small conversations whose texts are easy to find again. A rendering that fails gives the empty string. */
final class ProbeConversations {
    static final String TEXT = "probeText";
    static final String THOUGHT = "probeThought";
    static final String TOOL = "probeTool";
    static final String KEY = "probeKeyA";
    static final String VALUE = "probeValue";

    /** With one more digit it has the nine characters that Mistral's templates demand. */
    static final String ID = "probeId0";

    static final String OBSERVATION = "observation";

    private static final String QUESTION = "probeQuestion";
    private static final Map<String, Object> ASKED = Map.of("role", "user", "content", QUESTION);
    private static final LocalDateTime ANY_TIME = LocalDateTime.of(2025, 1, 1, 0, 0);

    static final List<?> TOOLS = tools(Map.of(
            "name",
            TOOL,
            "description",
            "A probe.",
            "parameters",
            Map.of(
                    "type",
                    "object",
                    "properties",
                    Map.of(KEY, Map.of("type", "string", "description", "A key.")),
                    "required",
                    List.of(KEY))));

    private final ChatTemplate template;
    private final Map<String, Object> variables = new HashMap<>(Map.of("enable_thinking", true));
    private final @Nullable List<?> tools;
    private final boolean needsFunctions;

    ProbeConversations(ChatTemplate template) {
        this.template = template;
        needsFunctions = render(List.of(ASKED), TOOLS, true).isEmpty()
                && template.words().contains("functions");
        variables.putAll(variablesFor(TOOLS));
        tools = render(List.of(ASKED), TOOLS, true).isEmpty() ? null : TOOLS;
    }

    private static List<?> tools(Map<String, Object> function) {
        return List.of(Map.of("type", "function", "function", function));
    }

    String source() {
        return template.source();
    }

    /** FireFunction's template takes its tools from a variable of its own, and fails without the date. */
    Map<String, Object> variablesFor(List<?> offered) {
        return needsFunctions
                ? Map.of(
                        "functions",
                        LiteralConverter.spacedJson(offered),
                        "datetime",
                        LocalDate.now(ZoneId.systemDefault()).toString())
                : Map.of();
    }

    boolean acceptsTools() {
        return tools != null;
    }

    boolean listsTools() {
        return render(List.of(ASKED), tools, true).contains(TOOL);
    }

    boolean acceptsUndescribedTools() {
        Map<String, Object> parameters = Map.of("type", "object", "properties", Map.of(KEY, Map.of("type", "string")));
        return Stream.of(tools(Map.of("name", TOOL)), tools(Map.of("name", TOOL, "parameters", parameters)))
                .noneMatch(bare -> render(List.of(ASKED), bare, true).isEmpty());
    }

    boolean acceptsTwoQuestions() {
        return !render(List.of(ASKED, ASKED), tools, true).isEmpty();
    }

    /** @param afterCall whether the message before the result has a call, or text in its place */
    boolean showsResults(boolean afterCall) {
        Map<String, Object> answer =
                afterCall ? answer("", "", List.of(Map.of(KEY, VALUE))) : answer("", VALUE, List.of());
        Map<String, Object> result = Map.of("role", "tool", "name", TOOL, "tool_call_id", ID + 0, "content", TEXT);
        return render(List.of(ASKED, answer, result), tools, true).contains(TEXT);
    }

    /** Whether results have GLM 4's role. */
    boolean showsObservations() {
        return source().contains("<|" + OBSERVATION + "|>") && source().contains("'" + OBSERVATION + "'");
    }

    /** What follows the question in a prompt. */
    String prompt() {
        return TemplateOutputDiff.after(render(List.of(ASKED), tools, true), QUESTION);
    }

    /** What follows the question when this answer ends the conversation. @param calls the arguments of each call */
    String turn(String thought, String text, List<? extends Map<String, ?>> calls) {
        return TemplateOutputDiff.after(render(List.of(ASKED, answer(thought, text, calls)), tools, false), QUESTION);
    }

    private static Map<String, Object> answer(String thought, String text, List<? extends Map<String, ?>> calls) {
        Map<String, Object> answer = new HashMap<>(Map.of("role", "assistant", "content", text));
        if (!thought.isEmpty()) {
            answer.put("reasoning_content", thought);
        }
        answer.put(
                "tool_calls",
                IntStream.range(0, calls.size())
                        .mapToObj(i -> {
                            Map<String, Object> function = new LinkedHashMap<>(Map.of("name", TOOL));
                            function.put("arguments", calls.get(i));
                            Map<String, Object> call = new LinkedHashMap<>(Map.of("id", ID + i));
                            call.put("type", "function");
                            call.put("function", function);
                            return call;
                        })
                        .toList());
        return answer;
    }

    private String render(List<?> messages, @Nullable List<?> offered, boolean prompt) {
        try {
            List<?> adapted = template.adapt(messages, offered, variables);
            // The adapter splits a message with two calls for a template that can write only one.
            return adapted.size() > messages.size()
                    ? ""
                    : template.render(adapted, offered, prompt, variables, ANY_TIME);
        } catch (TemplateException refused) {
            return "";
        }
    }
}
