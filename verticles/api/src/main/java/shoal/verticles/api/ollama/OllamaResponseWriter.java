package shoal.verticles.api.ollama;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.LogprobJson;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes an answer in Ollama's form, in which a tool call comes whole. */
final class OllamaResponseWriter implements ResponseWriter {
    private final ResponseWriter.Source source;
    private final boolean chat;
    private final StringBuilder content = new StringBuilder();
    private final List<ObjectNode> calls = new ArrayList<>();
    private final List<ObjectNode> logprobs = new ArrayList<>();
    private int sentLogprobs;

    OllamaResponseWriter(ResponseWriter.Source source, boolean chat) {
        this.source = source;
        this.chat = chat;
    }

    @Override
    public void weighed(List<JobMessage.Logprob> token) {
        logprobs.add(LogprobJson.entry(token));
    }

    /** A line has the log probabilities of all tokens since the last one, for not each token shows something. */
    private void send(ObjectNode line) {
        source.send(withLogprobs(line, sentLogprobs));
        sentLogprobs = logprobs.size();
    }

    private ObjectNode withLogprobs(ObjectNode line, int from) {
        if (from < logprobs.size()) {
            line.putArray("logprobs").addAll(logprobs.subList(from, logprobs.size()));
        }
        return line;
    }

    @Override
    public void grew(CompletionChoice choice, ContentBlock block, String text) {
        switch (block.kind()) {
            case TEXT -> say(text);
            case THOUGHT -> send(line(source.model(), chat, "", text, List.of()));
            case CALL -> {}
        }
    }

    @Override
    public void closed(ContentBlock block) {
        JsonNode arguments = block.arguments();
        if (arguments != null) {
            ObjectNode call = JsonResponses.object().put("id", "call_" + block.id());
            call.putObject("function")
                    .put("index", calls.size())
                    .put("name", block.tool())
                    .set("arguments", arguments);
            calls.add(call);
            send(line(source.model(), chat, "", "", List.of(call)));
        } else if (block.kind() == ContentBlock.Kind.CALL) {
            say(block.brokenCall());
        }
    }

    private void say(String text) {
        content.append(text);
        send(line(source.model(), chat, text, "", List.of()));
    }

    @Override
    public ObjectNode finish() {
        CompletionChoice choice = source.first();
        JobMessage.GenerationEvent.Ended ended = choice.ended();
        ObjectNode end = JsonResponses.object()
                .put("done", true)
                .put("done_reason", ended.stopped() ? "stop" : "length")
                .put("total_duration", ended.totalMicros() * 1000)
                .put("load_duration", 0)
                .put("prompt_eval_count", choice.accepted().promptTokens())
                .put("prompt_eval_duration", ended.firstTokenMicros() * 1000)
                .put("eval_count", ended.tokens())
                .put("eval_duration", (ended.totalMicros() - ended.firstTokenMicros()) * 1000);
        send(line(source.model(), chat, "", "", List.of()).setAll(end));
        return withLogprobs(
                        line(source.model(), chat, content.toString(), choice.text(ContentBlock.Kind.THOUGHT), calls),
                        0)
                .setAll(end);
    }

    @Override
    public ObjectNode broken(ApiException failure) {
        return OllamaRoutes.error(failure);
    }

    static ObjectNode line(String model, boolean chat, String text, String thought, List<ObjectNode> calls) {
        ObjectNode line = JsonResponses.object()
                .put("model", model)
                .put("created_at", Instant.now().toString());
        ObjectNode message = chat
                ? line.putObject("message").put("role", "assistant").put("content", text)
                : line.put("response", text);
        if (!thought.isEmpty()) {
            message.put("thinking", thought);
        }
        if (!calls.isEmpty()) {
            message.putArray("tool_calls").addAll(calls);
        }
        return line.put("done", false);
    }
}
