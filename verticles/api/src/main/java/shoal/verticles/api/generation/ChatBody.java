package shoal.verticles.api.generation;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.kind;

import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.StringJoiner;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Replies;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Builds a body in OpenAI's chat form from another vendor's. */
public final class ChatBody {
    private final ObjectNode body = Replies.object();
    private final ArrayNode messages;
    private final ArrayNode tools;
    private final Map<ObjectNode, Map<String, StringJoiner>> pending = new IdentityHashMap<>();

    /** @param fields are taken over, so that every API has all sampling settings */
    public ChatBody(ObjectNode fields) {
        body.setAll(fields).remove(List.of("n", "best_of", "tool_choice", "format", "text"));
        messages = body.putArray("messages");
        tools = body.putArray("tools");
    }

    public ObjectNode json() {
        pending.forEach((message, fields) -> fields.forEach((field, parts) -> message.put(field, parts.toString())));
        return body;
    }

    public ObjectNode message(String role, String content) {
        return messages.addObject().put("role", role).put("content", content);
    }

    /** @param content a text, or a list of texts and pictures in any vendor's form */
    public void message(String role, JsonNode content, String path) {
        message(role, "").set("content", withPictures("", content, path, type -> {
            throw PictureParts.unknown(path, type);
        }));
    }

    /** Text, thoughts and calls that follow one another make one assistant message, as the model wrote them. */
    private ObjectNode assistant() {
        return messages.path(messages.size() - 1) instanceof ObjectNode last
                        && last.path("role").asString().equals("assistant")
                ? last
                : message("assistant", "");
    }

    public void assistantText(String text) {
        append("content", text);
    }

    public void thought(String text) {
        append("reasoning_content", text);
    }

    private void append(String field, String text) {
        if (!text.isEmpty()) {
            pending.computeIfAbsent(assistant(), _ -> new HashMap<>())
                    .computeIfAbsent(field, _ -> new StringJoiner("\n"))
                    .add(text);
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

    /**
     * A tool's result. An agent cannot take a part back out of its history, so the model is told of one that is not understood.
     *
     * @param prefix goes before the content
     */
    public ObjectNode result(String callId, String prefix, JsonNode content, String path) {
        return message("tool", "")
                .put("tool_call_id", callId)
                .set(
                        "content",
                        withPictures(
                                prefix,
                                content,
                                path,
                                type -> "[A part of type " + type + " is left out: this model cannot read it.]"));
    }

    /** @param tool gives {@code description} and {@code strict} */
    public void tool(String name, JsonNode tool, JsonNode parameters) {
        ObjectNode function = tools.addObject()
                .put("type", "function")
                .putObject("function")
                .put("name", name)
                .put("description", tool.path("description").asString(""));
        if (isGiven(parameters)) {
            function.set("parameters", parameters);
        }
        if (flag(tool, "strict")) {
            function.put("strict", true);
        }
    }

    public void requireTool(String name) {
        body.putObject("tool_choice").putObject("function").put("name", name);
    }

    /** Joins a text or a list of text parts. @throws ApiException for a picture or a file */
    public static String joined(JsonNode content, String path) {
        return joined(content, path, type -> {
            throw ApiException.wrong(path, path + " has a part of type " + type + "; only texts are understood there");
        });
    }

    /** One text, unless there is a picture. */
    private JsonNode withPictures(String prefix, JsonNode content, String path, UnaryOperator<String> otherPart) {
        if (!content.isArray() || content.valueStream().allMatch(part -> PictureParts.read(part) == null)) {
            return body.stringNode(prefix + joined(content, path, otherPart));
        }
        ArrayNode parts = body.arrayNode();
        if (!prefix.isEmpty()) {
            parts.add(PictureParts.text(prefix));
        }
        for (JsonNode part : content) {
            ObjectNode picture = PictureParts.read(part);
            parts.add(picture != null ? picture : PictureParts.text(textOf(part, otherPart)));
        }
        return parts;
    }

    private static String joined(JsonNode content, String path, UnaryOperator<String> otherPart) {
        if (!isGiven(content) || content.isString()) {
            return content.isString() ? content.asString() : "";
        }
        if (!content.isArray()) {
            throw ApiException.wrong(path, path + " is " + kind(content) + ", it must be a text or a list of parts");
        }
        return content.valueStream().map(part -> textOf(part, otherPart)).collect(Collectors.joining("\n"));
    }

    private static String textOf(JsonNode part, UnaryOperator<String> otherPart) {
        return part.path("text").isString() ? part.path("text").asString() : otherPart.apply(kind(part.path("type")));
    }
}
