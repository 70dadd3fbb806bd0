package shoal.verticles.coordinator.requests;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.verticles.bus.JobMessage;

/**
 * The points at which a conversation's beginning can be cut off: before a message of the user, and after the user's last one before
 * each step of an agent. No cut lies between a call and its result. System messages and the user's last message stay on either side
 * of it.
 */
final class ChatTruncationPoints {
    private final List<?> messages;
    private final int question;

    /** Positions in ascending order; the first is 0. */
    private final List<Integer> cuts = new ArrayList<>(List.of(0));

    ChatTruncationPoints(List<?> messages) {
        this.messages = messages;
        question = IntStream.range(0, messages.size())
                .filter(at -> is(at, "user"))
                .max()
                .orElse(-1);
        int[] lastResult = lastResults();
        for (int at = 1, open = 0; at < messages.size(); at++) {
            open = Math.max(open, lastResult[at - 1]);
            if (at > open && (is(at, "user") || at > question && is(at, "assistant"))) {
                cuts.add(at);
            }
        }
    }

    /** For each message, the position of the last result of its calls, or 0. */
    private int[] lastResults() {
        int[] last = new int[messages.size()];
        Map<@Nullable Object, Integer> callers = new HashMap<>();
        int latest = 0;
        for (int at = 0; at < messages.size(); at++) {
            if (field(messages.get(at), "tool_calls") instanceof List<?> calls) {
                latest = at;
                for (Object call : calls) {
                    callers.put(field(call, "id"), at);
                }
            }
            if (is(at, "tool") && !callers.isEmpty()) {
                last[callers.getOrDefault(field(messages.get(at), "tool_call_id"), latest)] = at;
            }
        }
        return last;
    }

    /** The first cut that is enough, by bisection; the last one if none is. */
    int firstCut(IntPredicate isEnough) {
        int low = 0;
        int high = cuts.size() - 1;
        while (low < high) {
            int middle = (low + high) >>> 1;
            if (isEnough.test(cuts.get(middle))) {
                high = middle;
            } else {
                low = middle + 1;
            }
        }
        return cuts.get(low);
    }

    /** @param chat has these messages, or others in their places */
    JobMessage.Prompt.Chat from(int cut, JobMessage.Prompt.Chat chat) {
        return chat.with(IntStream.range(0, messages.size())
                .filter(at -> at >= cut || at == question || is(at, "system") || is(at, "developer"))
                .mapToObj(chat.messages()::get)
                .toList());
    }

    /** The first message whose text does not end within this beginning of the rendered prompt, or else the last one. */
    int firstBeyond(String rendered) {
        int from = 0;
        for (int at = 0; at < messages.size(); at++) {
            Object content = field(messages.get(at), "content");
            String text = Objects.toString(
                            content instanceof List<?> parts && !parts.isEmpty()
                                    ? field(parts.getLast(), "text")
                                    : content,
                            "")
                    .strip();
            int found = rendered.indexOf(text, from);
            if (found >= 0) {
                from = found + text.length();
            } else if (rendered.length() - from < text.length() || !is(at, "assistant") && !is(at, "tool")) {
                return at; // Templates rewrite answers and results, so those may be missing.
            }
        }
        return messages.size() - 1;
    }

    private boolean is(int at, String role) {
        return role.equals(field(messages.get(at), "role"));
    }

    private static @Nullable Object field(@Nullable Object object, String name) {
        return object instanceof Map<?, ?> fields ? fields.get(name) : null;
    }
}
