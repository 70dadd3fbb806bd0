package shoal.verticles.api.anthropic;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.list;
import static shoal.verticles.api.http.Fields.text;

import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import shoal.verticles.api.generation.ChatBody;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Rewrites a body of {@code /v1/messages} to OpenAI's chat form. */
final class MessageRequest {
    /** Claude Code puts this line first and changes it in every request, which would defeat the prefix cache. */
    private static final Pattern BILLING_LINE = Pattern.compile("^x-anthropic-billing-header:.*\\R?");

    private MessageRequest() {}

    static ObjectNode toChat(ObjectNode body) {
        var chat = new ChatBody(body);
        String system = BILLING_LINE
                .matcher(ChatBody.joined(body.path("system"), "system"))
                .replaceFirst("");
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
        for (JsonNode tool : list(body, "tools")) {
            // A tool of another type, such as web search, has a schema that only Anthropic's models know.
            if (!isGiven(tool.path("type")) || tool.has("input_schema")) {
                chat.tool(text(tool, "tools[].", "name"), tool, tool.path("input_schema"));
            }
        }
        ObjectNode json = chat.json().set("stop", body.path("stop_sequences"));
        JsonNode last = json.path("messages").path(json.path("messages").size() - 1);
        json.put(
                "continue_final_message",
                last.path("role").asString("").equals("assistant") && !last.has("tool_calls"));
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
                .filter(Fields::isGiven)
                .forEach(format -> json.set("response_format", format));
        return json;
    }

    private static void message(ChatBody chat, JsonNode message, String path) {
        String role = text(message, path, "role");
        JsonNode content = message.path("content");
        if (content.isArray()) {
            ArrayNode rest = JsonMapper.shared().createArrayNode();
            String inner = path + "content[].";
            for (JsonNode block : content) {
                switch (block.path("type").asString("")) {
                    case "thinking" -> chat.thought(text(block, inner, "thinking"));
                    case "redacted_thinking" -> {}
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

        if (role.equals("assistant")) {
            chat.assistantText(ChatBody.joined(content, path + "content"));
        } else {
            chat.message(role, content, path + "content");
        }
    }
}
