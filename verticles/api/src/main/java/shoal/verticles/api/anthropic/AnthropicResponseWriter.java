package shoal.verticles.api.anthropic;

import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Writes a message in Anthropic's form. A tool call is sent once it is complete: its input must be an object, and the SDKs raise on
 * fragments that are no JSON.
 */
final class AnthropicResponseWriter implements ResponseWriter {
    private final ResponseWriter.Source source;
    private final ArrayNode content = JsonMapper.shared().createArrayNode();
    private boolean usesTool;

    AnthropicResponseWriter(ResponseWriter.Source source) {
        this.source = source;
    }

    @Override
    public void begin() {
        source.send(typed("message_start").set("message", message().set("usage", usage(0, 0))));
    }

    @Override
    public void idle() {
        source.send(typed("ping"));
    }

    @Override
    public void opened(CompletionChoice choice, ContentBlock block) {
        if (block.kind() != ContentBlock.Kind.CALL) {
            start(block, prose(block, ""));
        }
    }

    @Override
    public void grew(CompletionChoice choice, ContentBlock block, String text) {
        switch (block.kind()) {
            case TEXT -> delta(block, "text_delta", "text", text);
            case THOUGHT -> delta(block, "thinking_delta", "thinking", text);
            case CALL -> {}
        }
    }

    @Override
    public void closed(ContentBlock block) {
        switch (block.kind()) {
            case TEXT -> content.add(prose(block, block.text()));
            case THOUGHT -> {
                // Clients send a thought back only if it has a signature. Nothing checks it.
                delta(block, "signature_delta", "signature", block.id());
                content.add(prose(block, block.text()).put("signature", block.id()));
            }
            case CALL -> content.add(sendCall(block));
        }
        source.send(typed("content_block_stop").put("index", block.index()));
    }

    private ObjectNode sendCall(ContentBlock block) {
        JsonNode input = block.arguments();
        if (input == null) {
            start(block, prose(block, ""));
            delta(block, "text_delta", "text", block.brokenCall());
            return prose(block, block.brokenCall());
        }
        usesTool = true;
        ObjectNode use = typed("tool_use").put("id", "toolu_" + block.id()).put("name", block.tool());
        start(block, use.deepCopy().set("input", JsonResponses.object()));
        delta(block, "input_json_delta", "partial_json", block.text());
        return use.set("input", input);
    }

    @Override
    public ObjectNode finish() {
        JobMessage.GenerationEvent.Ended ended = source.first().ended();
        ObjectNode stop =
                JsonResponses.object().put("stop_reason", stopReason(ended)).put("stop_sequence", ended.stopText());
        ObjectNode usage = usage(ended.cachedTokens(), ended.tokens());
        source.send(typed("message_delta").set("delta", stop).set("usage", usage));
        source.send(typed("message_stop"));
        return message().setAll(stop).set("usage", usage);
    }

    @Override
    public ObjectNode broken(ApiException failure) {
        return AnthropicRoutes.error(failure);
    }

    private String stopReason(JobMessage.GenerationEvent.Ended ended) {
        if (!ended.stopped()) {
            return "max_tokens";
        }
        if (usesTool) {
            return "tool_use";
        }
        return ended.stopText() == null ? "end_turn" : "stop_sequence";
    }

    private ObjectNode message() {
        return typed("message")
                .put("id", source.id())
                .put("role", "assistant")
                .put("model", source.model())
                .putNull("stop_reason")
                .putNull("stop_sequence")
                .set("content", content);
    }

    /** Unlike OpenAI, Anthropic counts cached tokens beside the input, not within it. */
    private ObjectNode usage(int cached, int generated) {
        return JsonResponses.object()
                .put("input_tokens", source.first().accepted().promptTokens() - cached)
                .put("cache_creation_input_tokens", 0)
                .put("cache_read_input_tokens", cached)
                .put("output_tokens", generated);
    }

    private static ObjectNode prose(ContentBlock block, String text) {
        return block.kind() == ContentBlock.Kind.THOUGHT
                ? typed("thinking").put("thinking", text).put("signature", "")
                : typed("text").put("text", text);
    }

    private void start(ContentBlock block, ObjectNode empty) {
        source.send(typed("content_block_start").put("index", block.index()).set("content_block", empty));
    }

    private void delta(ContentBlock block, String type, String field, String text) {
        source.send(typed("content_block_delta")
                .put("index", block.index())
                .set("delta", typed(type).put(field, text)));
    }

    private static ObjectNode typed(String type) {
        return JsonResponses.object().put("type", type);
    }
}
