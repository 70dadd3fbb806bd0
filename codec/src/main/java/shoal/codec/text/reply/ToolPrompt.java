package shoal.codec.text.reply;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.MalformedException;
import shoal.codec.text.ChatEncoder;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.jinja.TemplateException;
import tools.jackson.databind.json.JsonMapper;

/**
 * Writes into the messages what a template leaves out: the list of tools, earlier calls, their results, or documents.
 * Instances are immutable.
 */
final class ToolPrompt {
    private static final ToolCallSyntax.Call EXAMPLE =
            new ToolCallSyntax.Call("tool_name", Map.of("parameter", "value"));

    private final ProbeConversations samples;
    private final ToolCallSyntax form;
    private final ReplySyntax reply;
    private final boolean listsTools;
    private final boolean writesCalls;
    private final boolean showsResults;
    private final boolean showsLoneResults;
    private final boolean needsDescriptions;
    private final boolean needsAlternation;

    /** The form's tags pass through the template as secret placeholders, since no text of a message may become a control token. */
    private final Map<String, String> placeholders = new HashMap<>();

    ToolPrompt(ProbeConversations samples, ReplySyntax form, boolean writesCalls) {
        this.samples = samples;
        this.form = form.calls();
        reply = form;
        this.writesCalls = writesCalls;
        listsTools = samples.listsTools();
        // A template that knows no tools may print any role, but its model has never seen the role "tool".
        showsResults = (listsTools || writesCalls) && samples.showsResults(writesCalls);
        showsLoneResults = showsResults && samples.showsResults(false);
        needsDescriptions = !samples.acceptsUndescribedTools();
        needsAlternation = !samples.acceptsTwoQuestions();
        form.markers()
                .flatMap(marker -> marker.spellings().stream())
                .flatMap(spelling -> TemplateOutputDiff.tags(spelling).stream())
                .forEach(tag -> placeholders.put(tag, UUID.randomUUID().toString()));
    }

    /** @param begun the beginning of the answer */
    int[] encode(
            ChatEncoder encoder,
            List<?> given,
            List<?> tools,
            Map<String, ? extends @Nullable Object> variables,
            String begun) {
        try {
            return encode(encoder, given, tools, variables, begun, listsTools);
        } catch (TemplateException failure) {
            if (failure.raisedByTemplate() || tools.isEmpty() || !listsTools) {
                throw failure;
            }
            // Templates that print schemas in a notation of their own fail on keywords that their authors did not
            // expect.
            return encode(encoder, given, tools, variables, begun, false);
        }
    }

    private int[] encode(
            ChatEncoder encoder,
            List<?> given,
            List<?> tools,
            Map<String, ? extends @Nullable Object> variables,
            String begun,
            boolean templateLists) {
        List<Map<Object, @Nullable Object>> messages = new ArrayList<>();
        boolean usesTools = !tools.isEmpty();
        boolean afterCall = false;
        for (Object each : given) {
            if (!(each instanceof Map<?, ?> fields)) {
                throw new MalformedException("each message must be an object with a role and a content");
            }
            if ("tool".equals(fields.get("role"))) {
                usesTools = true;
            } else {
                afterCall = fields.get("tool_calls") instanceof List<?> calls && !calls.isEmpty();
            }
            messages.add(rewritten(fields, afterCall));
        }
        if (!tools.isEmpty() && !templateLists) {
            addInstruction(messages, tools);
        }
        Map<String, @Nullable Object> all = new HashMap<>(samples.variablesFor(tools));
        all.putAll(variables);
        List<?> offered = listsTools && !templateLists
                ? List.of()
                : needsDescriptions ? tools.stream().map(ToolPrompt::described).toList() : tools;
        List<?> listed = tools.isEmpty() || !samples.acceptsTools() ? null : offered;
        if (!messages.isEmpty() && isSystem(messages.getFirst())) {
            restoreInstructions(
                    encoder.template(),
                    messages.getFirst(),
                    listed == null || listed.isEmpty() ? null : ProbeConversations.TOOLS,
                    all);
        }
        if (!messages.isEmpty()
                && "assistant".equals(messages.getLast().get("role"))
                && !text(messages.getLast()).isEmpty()) {
            requireLastAnswerShown(encoder.template(), listed, all);
        }
        if (all.get(Documents.VARIABLE) instanceof List<?> documents
                && !documents.isEmpty()
                && !Documents.areShown(encoder.template(), documents, listed, all)) {
            all.remove(Documents.VARIABLE);
            append(system(messages), Documents.text(documents));
        }
        return encoder.encode(
                needsAlternation && (usesTools || repeatsRole(messages)) ? alternating(messages) : messages,
                listed,
                all,
                begun,
                this::expand);
    }

    /**
     * Some templates say how to call a tool or to think only in their own system prompt, which a client's replaces. The model then writes
     * its calls as prose. So the sentences from such a marker on are added to the client's.
     */
    private void restoreInstructions(
            ChatTemplate template,
            Map<Object, @Nullable Object> system,
            @Nullable List<?> tools,
            Map<String, @Nullable Object> variables) {
        String own = probe(template, List.of(message("user", "question")), tools, variables);
        String replaced = probe(
                template,
                List.of(message("system", ProbeConversations.TEXT), message("user", "question")),
                tools,
                variables);
        Stream.concat(
                        tools == null ? Stream.empty() : form.first().signs().stream(),
                        reply.thoughtOpen().signs().stream())
                .filter(sign -> !replaced.isEmpty()
                        && !replaced.contains(sign)
                        && !text(system).contains(sign))
                .flatMap(sign -> Pattern.compile("(?<=^|[.\\n] ?)[^.\\n<>\\s][^.\\n<>]* " + Pattern.quote(sign)
                                + "[^\\n]*?\\.(?=\\n|<|$)")
                        .matcher(own)
                        .results()
                        .limit(1))
                .toList()
                .forEach(sentences -> append(system, hide(sentences.group())));
    }

    private static String probe(
            ChatTemplate template, List<?> messages, @Nullable List<?> tools, Map<String, @Nullable Object> variables) {
        try {
            return template.prompt(messages, tools, variables);
        } catch (TemplateException _) {
            return ""; // The real conversation tells the caller.
        }
    }

    private static void requireLastAnswerShown(
            ChatTemplate template, @Nullable List<?> tools, Map<String, @Nullable Object> variables) {
        List<?> probe = List.of(message("user", "question"), message("assistant", ProbeConversations.TEXT));
        if (!template.prompt(probe, tools, variables).contains(ProbeConversations.TEXT)) {
            throw new MalformedException(
                    "it would drop a last message of the assistant; add one of the user, or ask for "
                            + Continuation.VARIABLE);
        }
    }

    private Map<Object, @Nullable Object> rewritten(Map<?, ?> given, boolean afterCall) {
        Map<Object, @Nullable Object> message = new LinkedHashMap<>(given);
        if (!writesCalls && message.remove("tool_calls") instanceof List<?> calls && !calls.isEmpty()) {
            ToolCallSyntax here =
                    text(message).isBlank() || !form.afterText().exists() ? form : form.openedBy(form.afterText());
            append(message, here.write(calls.stream().map(ToolPrompt::call).toList(), this::hide));
        }
        if (!(afterCall ? showsResults : showsLoneResults) && "tool".equals(message.get("role"))) {
            if (samples.showsObservations()) {
                return message(ProbeConversations.OBSERVATION, text(message));
            }
            return message("user", "<tool_response>\n" + text(message) + "\n</tool_response>");
        }
        return message;
    }

    private static ToolCallSyntax.Call call(Object given) {
        Map<?, ?> function = ToolDefinition.function(given);
        Object arguments = function.get("arguments");
        if (arguments instanceof String text && LiteralConverter.parse(text).isObject()) {
            arguments = JsonMapper.shared().readValue(text, Object.class);
        }
        return new ToolCallSyntax.Call(
                String.valueOf(function.get("name")), arguments == null || arguments.equals("") ? Map.of() : arguments);
    }

    /** The first system message, which is added if there is none. */
    private static Map<Object, @Nullable Object> system(List<Map<Object, @Nullable Object>> messages) {
        if (messages.isEmpty() || !isSystem(messages.getFirst())) {
            messages.addFirst(message("system", ""));
        }
        return messages.getFirst();
    }

    private void addInstruction(List<Map<Object, @Nullable Object>> messages, List<?> tools) {
        var instruction = new StringBuilder("You can call these tools:\n");
        tools.forEach(tool -> instruction
                .append(LiteralConverter.spacedJson(ToolDefinition.function(tool)))
                .append('\n'));
        append(system(messages), instruction + "To call one, write:\n" + form.write(List.of(EXAMPLE), this::hide));
    }

    /** A client whose request failed keeps that message, and sends the next one after it. */
    private static boolean repeatsRole(List<Map<Object, @Nullable Object>> messages) {
        return IntStream.range(1, messages.size())
                .anyMatch(at -> !isSystem(messages.get(at))
                        && Objects.equals(
                                messages.get(at).get("role"),
                                messages.get(at - 1).get("role")));
    }

    /** Joins neighbours of one role. Agents send several user messages in a row, and results may have become such. */
    private static List<?> alternating(List<Map<Object, @Nullable Object>> messages) {
        messages.stream()
                .dropWhile(ToolPrompt::isSystem)
                .filter(ToolPrompt::isSystem)
                .forEach(later -> later.put("role", "user"));
        List<Map<Object, @Nullable Object>> joined = new ArrayList<>();
        for (int start = 0, end = 1; start < messages.size(); start = end++) {
            Object role = messages.get(start).get("role");
            while (end < messages.size()
                    && !"tool".equals(role)
                    && messages.get(end - 1).get("tool_calls") == null
                    && Objects.equals(role, messages.get(end).get("role"))) {
                end++;
            }
            joined.add(messages.get(end - 1));
            if (end - start > 1) {
                joined.getLast()
                        .put(
                                "content",
                                messages.subList(start, end).stream()
                                        .map(ToolPrompt::text)
                                        .collect(Collectors.joining("\n")));
            }
        }
        return joined;
    }

    private static boolean isSystem(Map<Object, @Nullable Object> message) {
        return "system".equals(message.get("role")) || "developer".equals(message.get("role"));
    }

    /** Fills in the optional fields of a tool, for templates that fail without them. */
    private static Object described(Object tool) {
        Map<Object, @Nullable Object> function = copy(ToolDefinition.function(tool));
        Map<Object, @Nullable Object> parameters = copy(function.get("parameters"));
        Map<Object, @Nullable Object> properties = copy(parameters.get("properties"));
        properties.replaceAll((_, schema) -> {
            Map<Object, @Nullable Object> property = copy(schema);
            property.putIfAbsent("description", "");
            return property;
        });
        parameters.putIfAbsent("type", "object");
        parameters.put("properties", properties);
        function.putIfAbsent("description", "");
        function.put("parameters", parameters);
        Map<Object, @Nullable Object> wrapper = copy(Map.of("type", "function"));
        wrapper.put("function", function);
        return wrapper;
    }

    private static Map<Object, @Nullable Object> copy(@Nullable Object object) {
        return object instanceof Map<?, ?> fields ? new LinkedHashMap<>(fields) : new LinkedHashMap<>();
    }

    private static Map<Object, @Nullable Object> message(String role, String content) {
        Map<Object, @Nullable Object> message = copy(Map.of("role", role));
        message.put("content", content);
        return message;
    }

    private static void append(Map<Object, @Nullable Object> message, String more) {
        String text = text(message);
        message.put("content", text.isEmpty() ? more : text + "\n" + more);
    }

    static String text(Map<?, ?> message) {
        return switch (message.get("content")) {
            case null -> "";
            case String text -> text;
            case List<?> parts ->
                parts.stream()
                        .map(part -> part instanceof Map<?, ?> fields && fields.get("text") instanceof String text
                                ? text
                                : LiteralConverter.spacedJson(part))
                        .collect(Collectors.joining("\n"));
            case Object other -> LiteralConverter.spacedJson(other);
        };
    }

    /** Makes the tags of a marker count as the template's own text. */
    String hide(String markup) {
        return TemplateOutputDiff.TAG
                .matcher(markup)
                .replaceAll(tag -> Matcher.quoteReplacement(placeholders.getOrDefault(tag.group(), tag.group())));
    }

    private String expand(String prompt) {
        String expanded = prompt;
        for (Map.Entry<String, String> tag : placeholders.entrySet()) {
            expanded = expanded.replace(tag.getValue(), tag.getKey());
        }
        return expanded;
    }
}
