package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.isGiven;

import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import shoal.verticles.api.http.JsonResponses;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Builds a body in OpenAI's chat form from another vendor's. */
public final class ChatBodyBuilder {
    private final ObjectNode body = JsonResponses.object();
    private final ArrayNode messages;
    private final ArrayNode tools;
    private final Map<ObjectNode, List<JsonNode>> answers = new IdentityHashMap<>();
    private final Map<ObjectNode, StringJoiner> thoughts = new IdentityHashMap<>();
    private boolean hasQuestion;

    /** @param fields are taken over, so that every API has all sampling settings */
    public ChatBodyBuilder(ObjectNode fields) {
        body.setAll(fields)
                .remove(List.of(
                        "n",
                        "best_of",
                        "tool_choice",
                        "functions",
                        "function_call",
                        "format",
                        "text",
                        "add_generation_prompt",
                        "continue_final_message"));
        messages = body.putArray("messages");
        tools = body.putArray("tools");
    }

    public ObjectNode json() {
        answers.forEach((message, parts) -> message.set("content", ContentPartParser.compact(parts)));
        thoughts.forEach((message, texts) -> message.put("reasoning_content", texts.toString()));
        return body;
    }

    public ObjectNode message(String role, String content) {
        hasQuestion |= role.equals("user");
        return messages.addObject().put("role", role).put("content", content);
    }

    /** @param content a text, or a list of parts in any vendor's form */
    public void message(String role, JsonNode content, String path) {
        List<JsonNode> parts = ContentPartParser.read(content, path);
        if (!role.equals("assistant")) {
            message(role, "").set("content", ContentPartParser.compact(parts));
        } else if (!ContentPartParser.compact(parts).equals(body.stringNode(""))) {
            answers.computeIfAbsent(assistant(), _ -> new ArrayList<>()).addAll(parts);
        }
    }

    public boolean hasQuestion() {
        return hasQuestion;
    }

    /** Has the model go on with the last message, if that is the assistant's and has no calls. */
    public void continueAnswer() {
        JsonNode last = messages.path(messages.size() - 1);
        body.put(
                "continue_final_message",
                last.path("role").asString("").equals("assistant") && !last.has("tool_calls"));
    }

    /** Text, thoughts and calls that follow one another make one assistant message, as the model wrote them. */
    private ObjectNode assistant() {
        return messages.path(messages.size() - 1) instanceof ObjectNode last
                        && last.path("role").asString().equals("assistant")
                ? last
                : message("assistant", "");
    }

    public void thought(String text) {
        if (!text.isEmpty()) {
            thoughts.computeIfAbsent(assistant(), _ -> new StringJoiner("\n")).add(text);
        }
    }

    /** @param arguments an object, or its JSON text */
    public void call(String id, String name, JsonNode arguments) {
        assistant()
                .withArrayProperty("tool_calls")
                .addObject()
                .put("id", id)
                .put("type", "function")
                .putObject("function")
                .put("name", name)
                .put(
                        "arguments",
                        arguments.isString() ? arguments.asString() : isGiven(arguments) ? arguments.toString() : "{}");
    }

    /** A tool's result. @param prefix goes before the content */
    public ObjectNode result(String callId, String prefix, JsonNode content, String path) {
        List<JsonNode> parts = ContentPartParser.read(content, path);
        if (!prefix.isEmpty()) {
            boolean isText = !parts.isEmpty() && parts.getFirst().has("text");
            parts.addFirst(ImagePartTranslator.text(
                    prefix + (isText ? parts.removeFirst().path("text").asString() : "")));
        }
        return message("tool", "").put("tool_call_id", callId).set("content", ContentPartParser.compact(parts));
    }

    /** @param function from {@link ToolDefinitions#function} */
    public void offer(ObjectNode function) {
        tools.add(ToolDefinitions.wrapped(function));
    }

    public void requireTool(String name) {
        body.putObject("tool_choice").putObject("function").put("name", name);
    }
}
