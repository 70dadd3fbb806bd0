package shoal.verticles.api.openai;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.isGiven;
import static shoal.verticles.api.http.Fields.kind;
import static shoal.verticles.api.http.Fields.list;
import static shoal.verticles.api.http.Fields.text;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import shoal.verticles.api.generation.AnswerForm;
import shoal.verticles.api.generation.ChatBody;
import shoal.verticles.api.generation.Framing;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.Translation;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodies;
import shoal.verticles.api.http.Replies;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates one body of {@code /v1/responses}. */
final class ResponseRequest {
    /** A custom tool takes free text. Chat templates know only functions, so it becomes one with a single argument. */
    private static final JsonNode CUSTOM_PARAMETERS = JsonMapper.shared().readTree("""
        {"type": "object", "properties": {"input": {"type": "string"}}, "required": ["input"]}""");

    /** A tool as the client knows it. @param namespace empty for none */
    record Tool(String name, String namespace, boolean custom) {
        String functionName() {
            return namespace.isEmpty() ? name : namespace + "__" + name;
        }
    }

    private final ObjectNode body;
    private final ResponseStore store;
    private final ChatBody chat;
    private final Map<String, Tool> tools = new HashMap<>();
    private final ArrayNode conversation = JsonMapper.shared().createArrayNode();
    private long recalledChars;

    ResponseRequest(ObjectNode body, ResponseStore store) {
        this.body = body;
        this.store = store;
        chat = new ChatBody(body);
    }

    Translation translate() {
        if (flag(body, "background") || isGiven(body.path("conversation"))) {
            throw ApiException.refused(
                    "background and conversation are not supported; wait for the answer, and use previous_response_id");
        }
        String instructions = ChatBody.joined(body.path("instructions"), "instructions");
        if (!instructions.isEmpty()) {
            chat.message("system", instructions);
        }
        readInput();
        for (int i = 0; i < conversation.size(); i++) {
            item(conversation.get(i), "input[" + i + "].");
        }
        list(body, "tools").forEach(tool -> offer(tool, ""));
        ObjectNode json = chat.json().put("max_tokens", GenerationRequest.tokenLimit(body, "max_output_tokens", 0));
        JsonNode choice = body.path("tool_choice");
        if (choice.isObject()) {
            chat.requireTool(functionName(choice, "tool_choice."));
        } else {
            json.set("tool_choice", choice);
        }
        if (isGiven(body.at("/text/format"))) {
            json.set("response_format", body.at("/text/format"));
        }
        return new Translation(
                GenerationRequest.chat(json),
                new AnswerForm("resp_", Framing.NAMED_EVENTS, source -> new ResponseAnswer(source, this), null));
    }

    private void readInput() {
        if (isGiven(body.path("previous_response_id"))) {
            recall(text(body, "", "previous_response_id"), "previous_response_not_found")
                    .forEach(conversation::add);
        }
        if (body.path("input").isString()) {
            conversation.addObject().put("role", "user").set("content", body.path("input"));
            return;
        }
        for (JsonNode item : list(body, "input")) {
            conversation.add(
                    item.path("type").asString("").equals("item_reference")
                            ? recall(text(item, "input[].", "id"), "item_not_found")
                            : item);
        }
        if (conversation.isEmpty()) {
            throw ApiException.wrong("input", "input must be a text or a list of items that is not empty");
        }
    }

    private JsonNode recall(String id, String code) {
        String json = store.get(id, code);
        recalledChars += json.length();
        if (recalledChars > JsonBodies.MAX_WITH_PICTURES) {
            throw ApiException.wrong(
                    "input",
                    "input refers to more than " + JsonBodies.MAX_WITH_PICTURES
                            + " characters; shorten the conversation");
        }
        return JsonMapper.shared().readTree(json);
    }

    private void item(JsonNode item, String path) {
        switch (isGiven(item.path("type")) ? text(item, path, "type") : "message") {
            case "message" -> {
                String role = text(item, path, "role");
                JsonNode content = item.path("content");
                if (role.equals("assistant")) {
                    chat.assistantText(ChatBody.joined(content, path + "content"));
                } else {
                    chat.message(role, content, path + "content");
                }
            }
            case "reasoning" ->
                chat.thought(ChatBody.joined(
                        item.path(item.path("content").isEmpty() ? "summary" : "content"), path + "content"));
            case "function_call" ->
                chat.call(text(item, path, "call_id"), functionName(item, path), item.path("arguments"));
            case "custom_tool_call" ->
                chat.call(
                        text(item, path, "call_id"),
                        functionName(item, path),
                        Replies.object().put("input", text(item, path, "input")));
            case "function_call_output", "custom_tool_call_output" ->
                chat.result(text(item, path, "call_id"), "", item.path("output"), path + "output");
            default ->
                throw ApiException.wrong(
                        path + "type",
                        path + "type is " + kind(item.path("type"))
                                + "; only messages, reasoning, and calls of the client's tools with their outputs are understood");
        }
    }

    private static String functionName(JsonNode named, String path) {
        return new Tool(text(named, path, "name"), named.path("namespace").asString(""), false).functionName();
    }

    /** Tools that OpenAI's servers would run, such as web search, are not offered to the model. Codex always lists one. */
    private void offer(JsonNode given, String namespace) {
        String type = text(given, "tools[].", "type");
        if (type.equals("namespace")) {
            list(given, "tools").forEach(member -> offer(member, text(given, "tools[].", "name")));
        } else if (type.equals("function") || type.equals("custom")) {
            var tool = new Tool(text(given, "tools[].", "name"), namespace, type.equals("custom"));
            tools.put(tool.functionName(), tool);
            chat.tool(tool.functionName(), given, tool.custom() ? CUSTOM_PARAMETERS : given.path("parameters"));
        }
    }

    Tool tool(String functionName) {
        return tools.getOrDefault(functionName, new Tool(functionName, "", false));
    }

    /** The request's settings, which a response repeats. Typed clients need each field, even if it is null. */
    ObjectNode settings() {
        ObjectNode settings = Replies.object()
                .put("parallel_tool_calls", true)
                .put("tool_choice", "auto")
                .put("store", true);
        settings.putArray("tools");
        Stream.of("instructions", "metadata", "temperature", "top_p", "max_output_tokens", "previous_response_id")
                .forEach(settings::putNull);
        List.copyOf(settings.propertyNames()).stream()
                .filter(body::hasNonNull)
                .forEach(name -> settings.set(name, body.get(name)));
        return settings;
    }

    void remember(String responseId, ArrayNode output) {
        if (settings().path("store").asBoolean(true)) {
            store.put(responseId, conversation.addAll(output).toString());
            output.forEach(item -> store.put(item.path("id").asString(), item.toString()));
        }
    }
}
