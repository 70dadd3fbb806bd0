package shoal.codec.text;

import java.time.LocalDateTime;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Bounds;
import shoal.codec.base.MalformedException;
import shoal.codec.text.jinja.Template;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.json.JsonMapper;

/** Rewrites messages from the form of OpenAI's API into the form that one template reads. What it does not recognise stays as it is. */
final class ChatMessageAdapter {
    /** Spaces JSON as the templates' own filter does. */
    private static final Template TO_JSON = Template.parse("{{ value | tojson }}");

    private static final List<String> ROLES = List.of("system", "user", "assistant", "tool");

    private final ChatTemplateProbe probe;

    ChatMessageAdapter(ChatTemplateProbe probe) {
        this.probe = probe;
    }

    /** @throws MalformedException for a message whose role the template would pass over */
    List<?> adapt(List<?> given) {
        List<Map<String, @Nullable Object>> messages = new ArrayList<>();
        for (Object each : given) {
            if (!(each instanceof Map<?, ?> fields)) {
                return given;
            }
            Map<String, @Nullable Object> message = withoutNulls(fields);
            message.replace("role", "developer", "system");
            requireRead(message);
            message.remove("tool_calls", List.of());
            if (message.get("tool_calls") instanceof List<?> calls) {
                message.put("tool_calls", calls.stream().map(this::call).toList());
            }
            if (message.get("reasoning_content") instanceof String thought
                    && probe.thoughtField(
                                    !isText(message, "assistant")
                                            || !text(message).isEmpty(),
                                    message.containsKey("tool_calls"))
                            instanceof String field) {
                message.putIfAbsent(field, thought);
            }
            messages.add(message);
        }
        List<Map<String, @Nullable Object>> placed = new ToolMessageArranger(probe).adapt(placeSystem(messages));
        placed.forEach(message -> message.put("content", content(message)));
        return placed;
    }

    /** The usual roles have other ways into the prompt if the template lacks them. */
    private void requireRead(Map<String, @Nullable Object> message) {
        if (message.get("role") instanceof String role
                && !ROLES.contains(role)
                && !(texts(message) != null && text(message).isEmpty())
                && probe.dropsRole(role)) {
            throw new MalformedException("it would drop the message with the role '" + Bounds.abridge(role, 64)
                    + "'; use " + String.join(", ", ROLES));
        }
    }

    /** Merges each run of system messages that the template would drop or refuse: into one, or into the user's message beside it. */
    private List<Map<String, @Nullable Object>> placeSystem(List<Map<String, @Nullable Object>> messages) {
        List<Map<String, @Nullable Object>> placed = new ArrayList<>();
        List<String> waiting = new ArrayList<>();
        for (int at = 0; at < messages.size(); ) {
            int end = at;
            while (end < messages.size() && isText(messages.get(end), "system")) {
                end++;
            }
            List<Map<String, @Nullable Object>> run = messages.subList(at, end);
            List<String> texts = run.stream().map(ChatMessageAdapter::text).toList();
            if (run.isEmpty()) {
                Map<String, @Nullable Object> message = messages.get(end++);
                if (!waiting.isEmpty() && isText(message, "user")) {
                    waiting.add(text(message));
                    message.put("content", lines(waiting));
                    waiting.clear();
                }
                placed.add(message);
            } else if (!(at == 0 ? probe.readsSystem() : probe.readsLaterSystem())) {
                if (!placed.isEmpty()
                        && isText(placed.getLast(), "user")) { // It goes where it went while it was the last message.
                    placed.getLast()
                            .put(
                                    "content",
                                    lines(Stream.concat(Stream.of(text(placed.getLast())), texts.stream())
                                            .toList()));
                } else {
                    waiting.addAll(texts);
                }
            } else if (run.size() == 1 || probe.readsSecondSystem()) {
                placed.addAll(run);
            } else {
                placed.add(ChatTemplateProbe.message("system", lines(texts)));
            }
            at = end;
        }
        if (!waiting.isEmpty()) {
            // Many templates refuse two user messages in a row.
            if (!placed.isEmpty() && isText(placed.getLast(), "user")) {
                waiting.addFirst(text(placed.removeLast()));
            }
            placed.add(ChatTemplateProbe.message("user", lines(waiting)));
        }
        return placed;
    }

    private @Nullable Object content(Map<String, @Nullable Object> message) {
        List<String> texts = texts(message);
        if (texts == null || texts.size() > 1 && probe.readsParts(String.valueOf(message.get("role")))) {
            return message.get("content");
        }
        String text = String.join("\n", texts);
        if (message.containsKey("tool_calls")
                && (text.isEmpty() ? probe.needsNullBesideCalls() : probe.dropsCallsBesideText())) {
            return null;
        }
        return probe.needsParts() ? ChatTemplateProbe.parts(text) : text;
    }

    private Object call(Object given) {
        if (!(given instanceof Map<?, ?> fields && fields.get("function") instanceof Map<?, ?> called)) {
            return given;
        }
        Map<String, @Nullable Object> function = withoutNulls(called);
        function.put("arguments", arguments(function.get("arguments")));
        Map<String, @Nullable Object> call = withoutNulls(fields);
        call.putIfAbsent("type", "function");
        call.put("function", function);
        return call;
    }

    private Object arguments(@Nullable Object given) {
        Object arguments = given == null || given instanceof String text && text.isBlank() ? Map.of() : given;
        if (probe.needsTextArguments()) {
            return arguments instanceof String
                    ? arguments
                    : TO_JSON.render(Map.of("value", arguments), LocalDateTime.MIN);
        }
        if (!(arguments instanceof String text)) {
            return arguments;
        }
        try {
            return JsonMapper.shared().readValue(text, Object.class) instanceof Map<?, ?> object
                    ? object
                    : broken(text);
        } catch (JacksonException brokenCall) {
            return broken(text);
        }
    }

    /** Models do write such calls, and clients send them back in every later turn. */
    private Object broken(String arguments) {
        return probe.refusesBrokenArguments() ? Map.of("arguments", arguments) : arguments;
    }

    /** The content's texts; null if it holds anything else, such as a picture. */
    private static @Nullable List<String> texts(Map<String, @Nullable Object> message) {
        return switch (message.get("content")) {
            case null -> List.of();
            case String text -> List.of(text);
            case List<?> parts -> {
                List<String> texts = new ArrayList<>();
                for (Object part : parts) {
                    if (part instanceof Map<?, ?> fields
                            && "text".equals(fields.get("type"))
                            && fields.get("text") instanceof String text) {
                        texts.add(text);
                    }
                }
                yield texts.size() == parts.size() ? texts : null;
            }
            default -> null;
        };
    }

    private static boolean isText(Map<String, @Nullable Object> message, String role) {
        return role.equals(message.get("role")) && texts(message) != null;
    }

    private static String text(Map<String, @Nullable Object> message) {
        return String.join("\n", Objects.requireNonNull(texts(message)));
    }

    private static String lines(List<String> texts) {
        return texts.stream().filter(text -> !text.isEmpty()).collect(Collectors.joining("\n"));
    }

    /** Clients send unused fields as null, and templates ask whether a field is there. */
    static Map<String, @Nullable Object> withoutNulls(Map<?, ?> fields) {
        Map<String, @Nullable Object> copy = new LinkedHashMap<>();
        fields.forEach((key, value) -> {
            if (value != null) {
                copy.put(String.valueOf(key), value);
            }
        });
        return copy;
    }
}
