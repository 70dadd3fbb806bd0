package shoal.verticles.api.openai;

import java.util.List;
import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.LogprobJson;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes a response of the Responses API: each block is one output item. Thoughts go into the summary, which all clients show. */
final class ResponsesApiWriter implements ResponseWriter {
    private final ResponseWriter.Source source;
    private final ResponsesApiRequest request;
    private final ArrayNode output = JsonMapper.shared().createArrayNode();

    /** Of the open block's tokens, and of those that have shown nothing yet. */
    private final ArrayNode logprobs = output.arrayNode();

    private ArrayNode unsent = output.arrayNode();
    private int sequence;

    ResponsesApiWriter(ResponseWriter.Source source, ResponsesApiRequest request) {
        this.source = source;
        this.request = request;
    }

    @Override
    public void begin() {
        source.send(event("created").set("response", response("in_progress")));
        idle();
    }

    @Override
    public void idle() {
        if (source.first().blocks().isEmpty()) {
            source.send(event("in_progress").set("response", response("in_progress")));
        }
    }

    @Override
    public void weighed(List<JobMessage.Logprob> token) {
        unsent.add(LogprobJson.entry(token));
    }

    @Override
    public void opened(CompletionChoice choice, ContentBlock block) {
        source.send(
                event("output_item.added").put("output_index", block.index()).set("item", item(block, false)));
        switch (block.kind()) {
            case TEXT -> source.send(event("content_part.added", block).set("part", part(block)));
            case THOUGHT ->
                source.send(event("reasoning_summary_part.added", block).set("part", part(block)));
            case CALL -> {}
        }
    }

    @Override
    public void grew(CompletionChoice choice, ContentBlock block, String text) {
        ArrayNode own = unsent;
        unsent = output.arrayNode();
        logprobs.addAll(own);
        switch (block.kind()) {
            case TEXT ->
                source.send(event("output_text.delta", block).put("delta", text).set("logprobs", own));
            case THOUGHT ->
                source.send(event("reasoning_summary_text.delta", block).put("delta", text));
            case CALL -> {
                if (request.tool(block.tool()).kind() == ResponsesApiTool.Kind.FUNCTION) {
                    source.send(event("function_call_arguments.delta", block).put("delta", text));
                }
            }
        }
    }

    @Override
    public void closed(ContentBlock block) {
        ObjectNode item = item(block, true);
        switch (block.kind()) {
            case TEXT -> {
                source.send(event("output_text.done", block)
                        .put("text", block.text())
                        .set("logprobs", logprobs.deepCopy()));
                source.send(event("content_part.done", block).set("part", part(block)));
            }
            case THOUGHT -> {
                source.send(event("reasoning_summary_text.done", block).put("text", block.text()));
                source.send(event("reasoning_summary_part.done", block).set("part", part(block)));
            }
            case CALL -> {
                ResponsesApiTool.Kind kind = request.tool(block.tool()).kind();
                if (kind == ResponsesApiTool.Kind.CUSTOM) {
                    source.send(event("custom_tool_call_input.delta", block).set("delta", item.get("input")));
                    source.send(event("custom_tool_call_input.done", block).set("input", item.get("input")));
                } else if (kind == ResponsesApiTool.Kind.FUNCTION) {
                    source.send(event("function_call_arguments.done", block)
                            .put("arguments", block.text())
                            .set("name", item.get("name")));
                }
            }
        }
        logprobs.removeAll();
        output.add(item);
        source.send(event("output_item.done").put("output_index", block.index()).set("item", item));
    }

    @Override
    public ObjectNode finish() {
        JobMessage.GenerationEvent.Ended ended = source.first().ended();
        int prompt = source.first().accepted().promptTokens();
        String status = ended.stopped() ? "completed" : "incomplete";
        ObjectNode response = response(status);
        if (!ended.stopped()) {
            response.putObject("incomplete_details").put("reason", "max_output_tokens");
        }
        ObjectNode usage = response.putObject("usage")
                .put("input_tokens", prompt)
                .put("output_tokens", ended.tokens())
                .put("total_tokens", prompt + ended.tokens());
        usage.putObject("input_tokens_details")
                .put("cached_tokens", ended.cachedTokens())
                .put("cache_write_tokens", 0);
        usage.putObject("output_tokens_details")
                .put("reasoning_tokens", source.first().reasoningTokens());
        request.remember(source.id(), output);
        source.send(event(status).set("response", response));
        return response;
    }

    @Override
    public ObjectNode broken(ApiException failure) {
        ObjectNode response = response("failed");
        response.putObject("error").put("code", failure.code()).put("message", failure.getMessage());
        return event("failed").set("response", response);
    }

    private ObjectNode response(String status) {
        return JsonResponses.object()
                .put("id", source.id())
                .put("object", "response")
                .put("created_at", source.createdSeconds())
                .put("model", source.model())
                .put("status", status)
                .putNull("error")
                .putNull("incomplete_details")
                .set("output", output)
                .setAll(request.settings());
    }

    private ObjectNode event(String type) {
        return JsonResponses.object().put("type", "response." + type).put("sequence_number", sequence++);
    }

    private ObjectNode event(String type, ContentBlock block) {
        ObjectNode event = event(type).put("item_id", id(block)).put("output_index", block.index());
        return switch (block.kind()) {
            case TEXT -> event.put("content_index", 0);
            case THOUGHT -> event.put("summary_index", 0);
            case CALL -> event;
        };
    }

    private static String id(ContentBlock block) {
        String prefix = switch (block.kind()) {
            case TEXT -> "msg_";
            case THOUGHT -> "rs_";
            case CALL -> "fc_";
        };
        return prefix + block.id();
    }

    private ObjectNode item(ContentBlock block, boolean done) {
        ObjectNode item = JsonResponses.object().put("id", id(block)).put("status", done ? "completed" : "in_progress");
        ArrayNode parts = done ? item.arrayNode().add(part(block)) : item.arrayNode();
        return switch (block.kind()) {
            case TEXT -> item.put("type", "message").put("role", "assistant").set("content", parts);
            case THOUGHT -> item.put("type", "reasoning").set("summary", parts);
            case CALL -> call(item, block, done);
        };
    }

    private ObjectNode call(ObjectNode item, ContentBlock block, boolean done) {
        if (done && block.arguments() == null) {
            item.put("status", "incomplete");
        }
        return request.tool(block.tool()).write(item.put("call_id", "call_" + block.id()), block);
    }

    private ObjectNode part(ContentBlock block) {
        ObjectNode part = JsonResponses.object().put("text", block.text());
        return block.kind() == ContentBlock.Kind.THOUGHT
                ? part.put("type", "summary_text")
                : part.put("type", "output_text")
                        .set("annotations", part.arrayNode())
                        .set("logprobs", logprobs.deepCopy());
    }
}
