package shoal.verticles.api.generation;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.kind;
import static shoal.verticles.api.http.Fields.text;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.Continuation;
import shoal.bridge.model.text.reply.ToolChoice;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import shoal.verticles.bus.Local;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads a conversation in OpenAI's chat form: messages, tools, and the variables of the template. */
public final class ChatFields {
    private static final int MAX_MESSAGES = 4096;
    private static final JsonMapper JSON = JsonMapper.shared();
    private static final TypeReference<LinkedHashMap<String, @Nullable Object>> OBJECT = new TypeReference<>() {};

    private ChatFields() {}

    /** @throws ApiException naming the field that is wrong */
    public static Local.Prompt.Chat read(ObjectNode body) {
        JsonNode messages = body.path("messages");
        if (!messages.isArray() || messages.isEmpty() || messages.size() > MAX_MESSAGES) {
            throw ApiException.wrong(
                    "messages",
                    "messages is "
                            + (messages.isArray() ? "a list of " + messages.size() + " messages" : kind(messages))
                            + ", it must be a list of 1.." + MAX_MESSAGES + " messages");
        }
        var list = new ArrayList<Object>();
        for (int i = 0; i < messages.size(); i++) {
            list.add(message(messages.get(i), "messages[" + i + "]"));
        }
        var tools = new ArrayList<Object>();
        var names = new LinkedHashSet<String>();
        for (JsonNode tool : Fields.list(body, "tools")) {
            // Some templates take the function without its wrapper, and their users send it so.
            boolean bare = tool.has("name") && !tool.has("function");
            names.add(text(bare ? tool : tool.path("function"), "tools[" + tools.size() + "].function.", "name"));
            tools.add(JSON.convertValue(tool, OBJECT));
        }
        return new Local.Prompt.Chat(
                list,
                tools.isEmpty() ? null : tools,
                variables(body),
                toolChoice(body, names),
                GrammarFields.schema(body));
    }

    /** Checks a message. The model's template decides later which form it takes. */
    private static Map<String, @Nullable Object> message(JsonNode message, String path) {
        if (!(message instanceof ObjectNode object) || !object.path("role").isString()) {
            throw ApiException.wrong(path, path + " must be an object with a role and a content");
        }
        JsonNode content = object.path("content");
        if (content instanceof ArrayNode parts) {
            for (int i = 0; i < parts.size(); i++) {
                JsonNode part = parts.get(i);
                ObjectNode picture = PictureParts.read(part);
                if (picture != null) {
                    parts.set(i, picture);
                } else if (!part.path("type").asString("").equals("text")
                        || !part.path("text").isString()) {
                    throw PictureParts.unknown(path + ".content", kind(part.path("type")));
                }
            }
        } else if (isGiven(content) && !content.isString()) {
            throw ApiException.wrong(path + ".content", path + ".content is " + kind(content) + ", it must be a text");
        }
        return JSON.convertValue(object, OBJECT);
    }

    private static ToolChoice toolChoice(ObjectNode body, Set<String> offered) {
        JsonNode choice = body.path("tool_choice");
        String name = choice.isObject() ? text(choice.path("function"), "tool_choice.function.", "name") : null;
        ToolChoice.Mode mode = switch (name != null ? "required" : isGiven(choice) ? choice.asString("") : "auto") {
            case "auto" -> ToolChoice.Mode.AUTO;
            case "none" -> ToolChoice.Mode.NONE;
            case "required", "any" -> ToolChoice.Mode.REQUIRED;
            default ->
                throw ApiException.wrong(
                        "tool_choice",
                        "tool_choice is " + kind(choice)
                                + ", allowed are auto, none, required, and an object that names a tool");
        };
        if (mode == ToolChoice.Mode.REQUIRED && offered.isEmpty()) {
            throw ApiException.wrong("tool_choice", "tool_choice requires a call, but tools offers no function");
        }
        if (name != null && !offered.contains(name)) {
            throw ApiException.wrong(
                    "tool_choice",
                    "tool_choice names '" + name + "', but tools offers only " + String.join(", ", offered));
        }
        return new ToolChoice(
                mode, name, !isGiven(body.path("parallel_tool_calls")) || flag(body, "parallel_tool_calls"));
    }

    private static Map<String, @Nullable Object> variables(ObjectNode body) {
        var variables = new LinkedHashMap<String, @Nullable Object>();
        JsonNode effort =
                isGiven(body.path("reasoning_effort")) ? body.path("reasoning_effort") : body.at("/reasoning/effort");
        if (isGiven(effort)) {
            // Templates know three levels at most, and two names for the switch.
            variables.put(
                    "reasoning_effort",
                    switch (effort.asString("")) {
                        case "none", "minimal", "low" -> "low";
                        case "high", "xhigh", "max" -> "high";
                        default -> "medium";
                    });
            boolean thinks = !effort.asString("").equals("none");
            variables.put("enable_thinking", thinks);
            variables.put("thinking", thinks);
        }
        if (flag(body, Continuation.VARIABLE)) {
            variables.put(Continuation.VARIABLE, true);
        }
        JsonNode further = body.path("chat_template_kwargs");
        if (isGiven(further)) {
            if (!further.isObject()) {
                throw ApiException.wrong(
                        "chat_template_kwargs", "chat_template_kwargs is " + kind(further) + ", it must be an object");
            }
            variables.putAll(JSON.convertValue(further, OBJECT));
        }
        return variables;
    }
}
