package shoal.verticles.api.openai;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ContentBlock;
import shoal.verticles.api.generation.LogprobJson;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.generation.ToolDefinitions;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes a chat completion, one chunk for each token that shows something. Thoughts stand in {@code reasoning_content}. */
final class ChatCompletionWriter extends CompletionWriter {
    private final Map<CompletionChoice, ArrayNode> logProbabilities = new HashMap<>();
    private ObjectNode delta = JsonResponses.object();

    ChatCompletionWriter(ResponseWriter.Source source, CompletionWriter.Options options) {
        super(source, options, "chat.completion", "chat.completion.chunk");
    }

    @Override
    public void begin() {
        for (CompletionChoice choice : source.choices()) {
            delta.put("role", "assistant").put("content", "");
            send(choice, takeDelta(), false);
        }
    }

    @Override
    public void idle() {
        source.choices().stream()
                .filter(CompletionChoice::isRunning)
                .findFirst()
                .ifPresent(choice -> send(choice, takeDelta(), false));
    }

    @Override
    public void opened(CompletionChoice choice, ContentBlock block) {
        if (block.kind() != ContentBlock.Kind.CALL) {
            return;
        }
        if (options.functions()) {
            delta.set("function_call", call(block).get("function"));
        } else if (!isCustom(block)) {
            announce(block, choice.calls().size() - 1);
        }
    }

    /** A custom tool's text is known only when its arguments are whole. */
    @Override
    public void closed(ContentBlock block) {
        if (isCustom(block)) {
            source.choices().stream()
                    .filter(choice -> choice.calls().contains(block))
                    .forEach(choice -> announce(block, choice.calls().indexOf(block)));
        }
    }

    private void announce(ContentBlock block, int index) {
        delta.withArrayProperty("tool_calls").add(call(block).put("index", index));
    }

    private boolean isCustom(ContentBlock block) {
        return block.kind() == ContentBlock.Kind.CALL && options.customTools().contains(block.tool());
    }

    @Override
    public void grew(CompletionChoice choice, ContentBlock block, String text) {
        switch (block.kind()) {
            case TEXT -> append(delta, "content", text);
            case THOUGHT -> append(delta, "reasoning_content", text);
            case CALL -> {
                if (options.functions()) {
                    append(delta.withObjectProperty("function_call"), "arguments", text);
                } else if (!isCustom(block)) {
                    ArrayNode calls = delta.withArrayProperty("tool_calls");
                    if (calls.isEmpty()) {
                        calls.addObject().put("index", choice.calls().size() - 1);
                    }
                    append(calls.get(calls.size() - 1).withObjectProperty("function"), "arguments", text);
                }
            }
        }
    }

    private static void append(ObjectNode object, String field, String text) {
        object.put(field, object.path(field).asString("") + text);
    }

    @Override
    public void token(CompletionChoice choice, List<JobMessage.Logprob> logprobs) {
        if (options.logProbabilities()) {
            ObjectNode token = LogprobJson.entry(logprobs);
            logProbabilities(choice).add(token);
            ObjectNode fields = takeDelta();
            fields.putObject("logprobs").putArray("content").add(token);
            send(choice, fields, false);
        } else if (!delta.isEmpty()) {
            send(choice, takeDelta(), false);
        }
    }

    @Override
    public void ended(CompletionChoice choice) {
        send(choice, takeDelta(), true);
    }

    @Override
    ObjectNode whole(CompletionChoice choice) {
        ObjectNode fields = JsonResponses.object();
        String content = choice.text(ContentBlock.Kind.TEXT);
        String thoughts = choice.text(ContentBlock.Kind.THOUGHT);
        ObjectNode message = fields.putObject("message")
                .put("role", "assistant")
                .put("content", content.isEmpty() && !choice.calls().isEmpty() ? null : content);
        if (!thoughts.isEmpty()) {
            message.put("reasoning_content", thoughts);
        }
        if (options.functions() && !choice.calls().isEmpty()) {
            message.set("function_call", call(choice.calls().getFirst()).get("function"));
        } else {
            choice.calls()
                    .forEach(block -> message.withArrayProperty("tool_calls").add(call(block)));
        }
        if (options.logProbabilities()) {
            fields.putObject("logprobs").set("content", logProbabilities(choice));
        }
        return fields;
    }

    private ObjectNode takeDelta() {
        ObjectNode fields = JsonResponses.object().set("delta", delta);
        delta = JsonResponses.object();
        return fields;
    }

    private ArrayNode logProbabilities(CompletionChoice choice) {
        return logProbabilities.computeIfAbsent(choice, _ -> JsonMapper.shared().createArrayNode());
    }

    private ObjectNode call(ContentBlock block) {
        String type = isCustom(block) ? "custom" : "function";
        ObjectNode call = JsonResponses.object().put("id", "call_" + block.id()).put("type", type);
        call.putObject(type)
                .put("name", block.tool())
                .put(
                        isCustom(block) ? "input" : "arguments",
                        isCustom(block) ? ToolDefinitions.customInput(block) : block.text());
        return call;
    }
}
