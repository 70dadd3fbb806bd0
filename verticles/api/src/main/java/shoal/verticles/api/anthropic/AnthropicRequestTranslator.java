package shoal.verticles.api.anthropic;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;

import java.util.List;
import java.util.stream.Stream;
import shoal.verticles.api.generation.ChatBodyBuilder;
import shoal.verticles.api.generation.ChatMessageNormalizer;
import shoal.verticles.api.generation.ContentPartParser;
import shoal.verticles.api.generation.ToolDefinitions;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Rewrites a body of {@code /v1/messages} to OpenAI's chat form. */
final class AnthropicRequestTranslator {

    private AnthropicRequestTranslator() {}

    static ObjectNode toChat(ObjectNode body) {
        var chat = new ChatBodyBuilder(body);
        String system = ContentPartParser.text(body.path("system"), "system");
        if (!system.isEmpty()) {
            chat.message("system", system);
        }
        List<JsonNode> messages = list(body, "messages");
        if (messages.isEmpty()) {
            throw ApiException.wrong("messages", "messages must be a list of at least one message");
        }
        for (int i = 0; i < messages.size(); i++) {
            message(chat, messages.get(i), "messages[" + i + "].");
        }
        list(body, "tools").forEach(tool -> chat.offer(function(tool)));
        chat.continueAnswer();
        ObjectNode json = chat.json();
        if (isGiven(body.path("stop_sequences"))) {
            json.set("stop", body.path("stop_sequences"));
        }
        JsonNode choice = body.path("tool_choice");
        if (choice.path("type").asString("").equals("tool")) {
            chat.requireTool(text(choice, "tool_choice.", "name"));
        } else if (isGiven(choice)) {
            json.put("tool_choice", text(choice, "tool_choice.", "type"));
        }
        json.put("parallel_tool_calls", !flag(choice, "disable_parallel_tool_use"));
        boolean thinks = !body.at("/thinking/type").asString("disabled").equals("disabled");
        json.put("reasoning_effort", thinks ? body.at("/output_config/effort").asString("medium") : "none");
        Stream.of(body.path("output_format"), body.at("/output_config/format"))
                .filter(RequestFields::isGiven)
                .forEach(format -> json.set("response_format", format));
        return json;
    }

    /** Here {@code custom} is the type of an ordinary function. */
    private static ObjectNode function(JsonNode tool) {
        if (ToolDefinitions.isCustom(tool) && tool.has("name") && tool instanceof ObjectNode custom) {
            custom.remove("type");
        }
        return ToolDefinitions.function(tool, "tools[].");
    }

    private static void message(ChatBodyBuilder chat, JsonNode message, String path) {
        String role = ChatMessageNormalizer.role(message, path);
        JsonNode content = message.path("content");
        if (content.isArray()) {
            ArrayNode rest = JsonMapper.shared().createArrayNode();
            String inner = path + "content[].";
            for (JsonNode block : content) {
                switch (block.path("type").asString("")) {
                    case "thinking" -> chat.thought(text(block, inner, "thinking"));
                    case "tool_use" ->
                        chat.call(text(block, inner, "id"), text(block, inner, "name"), block.path("input"));
                    case "tool_result" ->
                        chat.result(
                                text(block, inner, "tool_use_id"),
                                flag(block, "is_error") ? "Error: " : "",
                                block.path("content"),
                                inner + "content");
                    default -> rest.add(block);
                }
            }
            if (rest.isEmpty()) {
                return;
            }
            content = rest;
        }
        chat.message(role, content, path + "content");
    }
}
