package shoal.verticles.api.openai;

import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import shoal.verticles.api.generation.ChatBodyBuilder;
import shoal.verticles.api.generation.ChatMessageNormalizer;
import shoal.verticles.api.generation.ContentPartParser;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.ResponseOptions;
import shoal.verticles.api.generation.StreamFraming;
import shoal.verticles.api.generation.ToolDefinitions;
import shoal.verticles.api.generation.TranslatedRequest;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonBodyParser;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestWarnings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates one body of {@code /v1/responses}. */
final class ResponsesApiRequest {
    private final ObjectNode body;
    private final RequestWarnings warnings;
    private final ResponseStore.View store;
    private final RequestFootprint footprint;
    private final ChatBodyBuilder chat;
    private final Map<String, ResponsesApiTool> tools = new HashMap<>();
    private final ArrayNode conversation = JsonMapper.shared().createArrayNode();

    ResponsesApiRequest(
            ObjectNode body, ResponseStore.View store, RequestFootprint footprint, RequestWarnings warnings) {
        this.footprint = footprint;
        this.warnings = warnings;
        this.body = body;
        this.store = store;
        chat = new ChatBodyBuilder(body);
    }

    TranslatedRequest translate() {
        String instructions = ContentPartParser.text(body.path("instructions"), "instructions");
        if (!instructions.isEmpty()) {
            chat.message("system", instructions);
        }
        readInput();
        list(body, "tools").forEach(tool -> offer(tool, ""));
        for (int i = 0; i < conversation.size(); i++) {
            item(conversation.get(i), "input[" + i + "]");
        }
        ObjectNode json = chat.json();
        json.put(
                "max_tokens",
                GenerationRequest.tokenLimit(
                        body, "max_output_tokens", GenerationRequest.tokenLimit(body, "max_tokens", 0)));
        json.set("tool_choice", toolChoice(body.path("tool_choice")));
        if (list(body, "include").stream().anyMatch(each -> each.asString("").equals("message.output_text.logprobs"))) {
            json.put("logprobs", true);
        }
        if (truncates() && !json.hasNonNull("truncate_prompt_tokens")) {
            json.put("truncate_prompt_tokens", -1);
        }
        if (isGiven(body.at("/text/format"))) {
            json.set("response_format", body.at("/text/format"));
        }
        return new TranslatedRequest(
                GenerationRequest.chat(json, warnings),
                new ResponseOptions(
                        "resp_", StreamFraming.NAMED_EVENTS, source -> new ResponsesApiWriter(source, this), null));
    }

    private boolean truncates() {
        JsonNode truncation = body.path("truncation");
        return switch (isGiven(truncation) ? truncation.asString("") : "disabled") {
            case "auto" -> true;
            case "disabled" -> false;
            default ->
                throw ApiException.wrong(
                        "truncation", "truncation is " + kind(truncation) + ", allowed are auto and disabled");
        };
    }

    /** The same choice, by the names of the functions. */
    private JsonNode toolChoice(JsonNode choice) {
        if (!choice.isObject()) {
            return choice;
        }
        if (!choice.path("type").asString("").equals("allowed_tools")) {
            return reference(ResponsesApiTool.of(ResponsesApiTool.Kind.ofTool(choice), choice, "tool_choice."));
        }
        ObjectNode allowed = JsonResponses.object().put("type", "allowed_tools").set("mode", choice.path("mode"));
        ArrayNode references = allowed.putArray("tools");
        for (JsonNode each : list(choice, "tools")) {
            ResponsesApiTool.Kind kind = ResponsesApiTool.Kind.ofTool(each);
            String type = each.path("type").asString("function");
            if (type.equals("namespace")) {
                tools.values().stream()
                        .filter(tool ->
                                tool.namespace().equals(each.path("name").asString("")))
                        .forEach(tool -> references.add(reference(tool)));
            } else if (kind != ResponsesApiTool.Kind.FUNCTION || type.equals("function")) { // The others are hosted.
                references.add(reference(ResponsesApiTool.of(kind, each, "tool_choice.tools[].")));
            }
        }
        return allowed;
    }

    private static ObjectNode reference(ResponsesApiTool tool) {
        return JsonResponses.object().put("name", tool.functionName());
    }

    /** The type may be left out. */
    static boolean isReference(JsonNode item) {
        return item.hasNonNull("type")
                ? item.path("type").asString("").equals("item_reference")
                : item.has("id") && !item.has("role");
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
            conversation.add(isReference(item) ? recall(text(item, "input[].", "id"), "item_not_found") : item);
        }
        if (conversation.isEmpty()) {
            throw ApiException.wrong("input", "input must be a text or a list of items that is not empty");
        }
    }

    private JsonNode recall(String id, String code) {
        return JsonBodyParser.include(store.get(id, code), footprint, "the earlier responses that it refers to");
    }

    private void item(JsonNode item, String place) {
        String path = place + ".";
        String type = isGiven(item.path("type")) ? text(item, path, "type") : "message";
        if (type.startsWith("tool_search_")
                && !item.path("execution").asString("").equals("client")) {
            list(item, "tools").forEach(tool -> offer(tool, ""));
            hosted(item, place);
            return;
        }
        switch (type) {
            case "message" ->
                chat.message(ChatMessageNormalizer.role(item, path), item.path("content"), path + "content");
            case "reasoning" ->
                chat.thought(ContentPartParser.text(
                        item.path(item.path("content").isEmpty() ? "summary" : "content"), path + "content"));
            case "function_call_output", "custom_tool_call_output", "local_shell_call_output" ->
                result(item, path, "", item.path("output"));
            case "apply_patch_call_output" ->
                result(item, path, item.path("status").asString("completed") + ". ", item.path("output"));
            case "shell_call_output" -> result(item, path, item.path("output").toString(), body.nullNode());
            case "computer_call_output" ->
                result(item, path, "", body.arrayNode().add(item.path("output")));
            case "tool_search_output" -> {
                list(item, "tools").forEach(tool -> offer(tool, ""));
                result(
                        item,
                        path,
                        "These tools can be called now: "
                                + String.join(
                                        ", ",
                                        list(item, "tools").stream()
                                                .map(tool -> tool.path("name").asString(""))
                                                .toList()),
                        body.nullNode());
            }
            case "additional_tools" -> list(item, "tools").forEach(tool -> offer(tool, ""));
            default ->
                ResponsesApiTool.Kind.ofCall(type)
                        .map(kind -> ResponsesApiTool.of(kind, item, path))
                        .ifPresentOrElse(
                                tool -> chat.call(
                                        text(item, path, "call_id"), tool.functionName(), tool.arguments(item, path)),
                                () -> hosted(item, place));
        }
    }

    /** The output of a local shell may name its call in {@code id}. */
    private void result(JsonNode item, String path, String prefix, JsonNode output) {
        String id = text(item, path, item.has("id") && !item.hasNonNull("call_id") ? "id" : "call_id");
        chat.result(id, prefix, output, path + "output");
    }

    /** What the vendor's servers did belongs to the assistant's turn. Many templates let no such turn come first. */
    private void hosted(JsonNode item, String place) {
        chat.message(
                chat.hasQuestion() ? "assistant" : "system", body.arrayNode().add(item), place);
    }

    private void offer(JsonNode given, String namespace) {
        String type = text(given, "tools[].", "type");
        ResponsesApiTool.Kind kind = ResponsesApiTool.Kind.ofTool(given);
        if (type.equals("namespace")) {
            list(given, "tools").forEach(member -> offer(member, text(given, "tools[].", "name")));
        } else if (kind == ResponsesApiTool.Kind.TOOL_SEARCH
                        && !given.path("execution").asString("").equals("client")
                || kind == ResponsesApiTool.Kind.SHELL
                        && given.at("/environment/type").asString("").startsWith("container")) {
            warnings.ignored("the type " + type + " in tools", "it is asked to run at the server");
        } else {
            ObjectNode function = ToolDefinitions.function(
                    kind == ResponsesApiTool.Kind.TOOL_SEARCH
                            ? ((ObjectNode) given)
                                    .deepCopy()
                                    .put("type", "function")
                                    .put("name", type)
                            : given,
                    "tools[].");
            var tool = new ResponsesApiTool(kind, function.path("name").asString(), namespace);
            if (tools.putIfAbsent(tool.functionName(), tool) == null) {
                chat.offer(function.put("name", tool.functionName()));
            }
        }
    }

    ResponsesApiTool tool(String functionName) {
        return tools.getOrDefault(functionName, new ResponsesApiTool(ResponsesApiTool.Kind.FUNCTION, functionName, ""));
    }

    /** The request's settings, which a response repeats. Typed clients need each field, even if it is null. */
    ObjectNode settings() {
        ObjectNode settings = JsonResponses.object()
                .put("parallel_tool_calls", true)
                .put("tool_choice", "auto")
                .put("truncation", "disabled")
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
