package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Brings the messages of OpenAI's chat form, with its older and other vendors' spellings, into the one form that templates are given. */
public final class ChatMessageNormalizer {
    private static final Set<String> THOUGHT_PARTS = Set.of("thinking", "reasoning");

    /** Claude Code puts this line first and changes it in every request, which would defeat the prefix cache. Gateways pass it on. */
    private static final Pattern BILLING_LINE = Pattern.compile("^x-anthropic-billing-header:.*\\R?");

    private ChatMessageNormalizer() {}

    /** The usual name of a role. Any other one is left to the template, which may know it. */
    public static String role(JsonNode message, String path) {
        String given = text(message, path, "role");
        String lower = given.strip().toLowerCase(Locale.ROOT);
        return switch (lower) {
            case "system", "developer", "user", "assistant", "tool" -> lower;
            case "human" -> "user";
            case "ai", "model", "bot", "chatbot" -> "assistant";
            case "function" -> "tool";
            default -> given;
        };
    }

    /** Rewrites the roles, thoughts and calls in place. */
    static void normalise(ArrayNode messages) {
        dropBillingLine(messages);
        joinThoughts(messages);
        String lastCall = "call_0";
        for (int i = 0; i < messages.size(); i++) {
            String path = "messages[" + i + "]";
            if (!(messages.get(i) instanceof ObjectNode message)
                    || !message.path("role").isString()) {
                throw ApiException.wrong(path, path + " must be an object with a role and a content");
            }
            boolean isOlderResult = message.path("role").asString().equalsIgnoreCase("function");
            String role = role(message, path + ".");
            message.put("role", role);
            if (isOlderResult && !message.hasNonNull("tool_call_id")) {
                message.put("tool_call_id", lastCall);
            }
            if (role.equals("assistant")) {
                thought(message);
            }
            if (message.remove("function_call") instanceof ObjectNode function
                    && list(message, "tool_calls").isEmpty()) {
                lastCall = "call_" + i;
                message.putArray("tool_calls")
                        .addObject()
                        .put("id", lastCall)
                        .put("type", "function")
                        .set("function", function);
            }
            for (JsonNode call : message.path("tool_calls")) {
                if (call instanceof ObjectNode object && object.remove("custom") instanceof ObjectNode custom) {
                    String inner = path + ".tool_calls[].custom.";
                    object.put("type", "function")
                            .putObject("function")
                            .put("name", text(custom, inner, "name"))
                            .put(
                                    "arguments",
                                    ToolDefinitions.customArguments(text(custom, inner, "input"))
                                            .toString());
                }
            }
        }
    }

    private static void dropBillingLine(ArrayNode messages) {
        if (!(messages.get(0) instanceof ObjectNode first)) {
            return;
        }
        ObjectNode holder = first.at("/content/0") instanceof ObjectNode part ? part : first;
        String field = holder == first ? "content" : "text";
        Matcher line = BILLING_LINE.matcher(holder.path(field).asString(""));
        if (Set.of("system", "developer").contains(first.path("role").asString("")) && line.find()) {
            String rest = line.replaceFirst("");
            holder.put(field, rest);
            if (rest.isEmpty() && first.path("content") instanceof ArrayNode parts && parts.size() > 1) {
                parts.remove(0);
            } else if (rest.isEmpty() && messages.size() > 1) {
                messages.remove(0);
            }
        }
    }

    /** Continue sends an answer's reasoning as a message of its own before it. One that no answer follows was interrupted. */
    private static void joinThoughts(ArrayNode messages) {
        for (int i = messages.size() - 1; i >= 0 && messages.size() > 1; i--) {
            if (THOUGHT_PARTS.contains(messages.get(i).path("role").asString(""))) {
                String thought =
                        ContentPartParser.text(messages.remove(i).path("content"), "messages[" + i + "].content");
                if (messages.path(i) instanceof ObjectNode answer
                        && answer.path("role").asString("").equals("assistant")
                        && ContentPartParser.thought(answer).isEmpty()) {
                    answer.put("reasoning_content", thought);
                }
            }
        }
    }

    private static void thought(ObjectNode message) {
        String thought = ContentPartParser.thought(message);
        if (message.path("content") instanceof ArrayNode parts) {
            ArrayNode thoughts = parts.arrayNode();
            ArrayNode rest = message.putArray("content");
            parts.forEach(part -> (THOUGHT_PARTS.contains(part.path("type").asString("")) ? thoughts : rest).add(part));
            thought = thought.isEmpty() ? ContentPartParser.thoughtIn(thoughts) : thought;
        }
        if (!thought.isEmpty()) {
            // The template gets it under the name that it reads.
            message.remove(List.of("reasoning", "thinking")).put("reasoning_content", thought);
        }
    }

    /** Mistral's and DeepSeek's {@code prefix}, and Moonshot's {@code partial}. */
    static boolean asksToBeContinued(JsonNode message) {
        return flag(message, "prefix") || flag(message, "partial");
    }

    /**
     * Leaves only texts and images in a message. A client cannot take a part back out of its history or of a tool's result, so there a
     * note tells the model of one that it cannot read.
     *
     * @throws ApiException for such a part anywhere else
     */
    static void readContent(ObjectNode message, String path, boolean isOld, RequestWarnings warnings) {
        JsonNode content = message.path("content");
        List<JsonNode> parts = new ArrayList<>(ContentPartParser.read(content, path + ".content"));
        int own = parts.size();
        if (!message.path("refusal").asString("").isEmpty()) {
            parts.add(ImagePartTranslator.text(message.path("refusal").asString()));
        }
        if (message.path("audio") instanceof ObjectNode audio) {
            parts.addAll(ContentPartParser.read(
                    message.arrayNode().add(JsonResponses.object().setAll(audio).put("type", "audio")),
                    path + ".audio"));
        }
        if (parts.size() == own
                && (!isGiven(content) || content.valueStream().allMatch(ChatMessageNormalizer::isText))) {
            return; // Some templates read lists of texts themselves.
        }
        boolean mayBeNoted = isOld || message.path("role").asString().equals("tool");
        parts.replaceAll(part -> {
            if (!(ContentPartParser.unreadable(part) instanceof ContentPartParser.Unreadable found)) {
                return part;
            }
            if (!mayBeNoted) {
                throw found.refusal();
            }
            warnings.add(JobMessage.Warning.unreadable("a note stands for a part of type " + found.type()
                    + (found.reason().isEmpty() ? "" : ": " + found.reason())));
            return ImagePartTranslator.text(found.note());
        });
        message.set("content", ContentPartParser.compact(parts));
    }

    private static boolean isText(JsonNode part) {
        return part.path("type").asString("").equals("text")
                && part.path("text").isString();
    }
}
