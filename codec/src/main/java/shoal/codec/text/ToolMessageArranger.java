package shoal.codec.text;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/** Arranges the calls and results of one conversation as a template demands them. */
final class ToolMessageArranger {
    private final ChatTemplateProbe probe;
    private final Map<Object, Object> namesById = new HashMap<>();
    private final Map<Object, String> shortIds = new HashMap<>();

    ToolMessageArranger(ChatTemplateProbe probe) {
        this.probe = probe;
    }

    /** Changes the given messages. */
    List<Map<String, @Nullable Object>> adapt(List<Map<String, @Nullable Object>> messages) {
        messages.forEach(this::link);
        List<Map<String, @Nullable Object>> arranged = new ArrayList<>();
        for (int at = 0; at < messages.size(); ) {
            Map<String, @Nullable Object> message = messages.get(at++);
            if ("user".equals(message.get("role"))
                    && !arranged.isEmpty()
                    && isResult(arranged.getLast())
                    && probe.needsAnswerAfterResult()) {
                arranged.add(ChatTemplateProbe.message("assistant", ""));
            }
            if (message.get("tool_calls") instanceof List<?> calls && calls.size() > 1 && probe.needsSingleCalls()) {
                int firstResult = at;
                while (at < messages.size() && isResult(messages.get(at))) {
                    at++;
                }
                arranged.addAll(oneByOne(message, calls, messages.subList(firstResult, at)));
            } else {
                arranged.add(message);
            }
        }
        return arranged;
    }

    /** Clients tie a result to its call by the id alone, while many templates print the tool's name. */
    private void link(Map<String, @Nullable Object> message) {
        if (message.get("tool_calls") instanceof List<?> calls) {
            message.put("tool_calls", calls.stream().map(this::register).toList());
        }
        if (message.get("tool_call_id") instanceof String id) {
            message.computeIfAbsent("name", _ -> namesById.get(id));
            message.put("tool_call_id", accepted(id));
        }
    }

    private Object register(Object given) {
        if (!(given instanceof Map<?, ?> fields && fields.get("id") instanceof String id)) {
            return given;
        }
        if (fields.get("function") instanceof Map<?, ?> function && function.get("name") instanceof String name) {
            namesById.put(id, name);
        }
        Map<String, @Nullable Object> call = ChatMessageAdapter.withoutNulls(fields);
        call.put("id", accepted(id));
        return call;
    }

    /** Ids are numbered in order, so that the next turn's prompt begins with the same tokens. */
    private String accepted(String id) {
        return id.length() == 9 || !probe.needsShortIds()
                ? id
                : shortIds.computeIfAbsent(id, _ -> String.format(Locale.ROOT, "c%08d", shortIds.size()));
    }

    /** Gives each call a message of its own, followed by its result. */
    private static List<Map<String, @Nullable Object>> oneByOne(
            Map<String, @Nullable Object> message, List<?> calls, List<Map<String, @Nullable Object>> results) {
        Map<String, Deque<Map<String, @Nullable Object>>> waiting = new LinkedHashMap<>();
        results.forEach(
                result -> waiting.computeIfAbsent(String.valueOf(result.get("tool_call_id")), _ -> new ArrayDeque<>())
                        .add(result));
        List<Map<String, @Nullable Object>> turns = new ArrayList<>();
        for (Object call : calls) {
            Map<String, @Nullable Object> single =
                    turns.isEmpty() ? message : ChatTemplateProbe.message("assistant", "");
            single.put("tool_calls", Collections.singletonList(call));
            turns.add(single);
            var own = call instanceof Map<?, ?> fields ? waiting.get(String.valueOf(fields.get("id"))) : null;
            if (own != null && !own.isEmpty()) {
                turns.add(own.remove());
            }
        }
        waiting.values().forEach(turns::addAll);
        return turns;
    }

    private static boolean isResult(Map<String, @Nullable Object> message) {
        return "tool".equals(message.get("role"));
    }
}
