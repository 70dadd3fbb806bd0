package shoal.verticles.api.openai;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.verticles.api.generation.Answer;
import shoal.verticles.api.generation.Block;
import shoal.verticles.api.generation.Choice;
import shoal.verticles.api.http.Replies;
import shoal.verticles.bus.Local;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Writes a chat completion, one chunk for each token that shows something. Thoughts stand in {@code reasoning_content}. */
final class ChatAnswer extends CompletionAnswer {
    private final Map<Choice, ArrayNode> logProbabilities = new HashMap<>();
    private ObjectNode delta = Replies.object();

    ChatAnswer(Answer.Source source, CompletionAnswer.Options options) {
        super(source, options, "chat.completion", "chat.completion.chunk");
    }

    @Override
    public void begin() {
        for (Choice choice : source.choices()) {
            delta.put("role", "assistant").put("content", "");
            send(choice, takeDelta(), false);
        }
    }

    @Override
    public void opened(Choice choice, Block block) {
        if (block.kind() == Block.Kind.CALL) {
            delta.withArrayProperty("tool_calls")
                    .add(call(block).put("index", choice.calls().size() - 1));
        }
    }

    @Override
    public void grew(Choice choice, Block block, String text) {
        switch (block.kind()) {
            case TEXT -> append(delta, "content", text);
            case THOUGHT -> append(delta, "reasoning_content", text);
            case CALL -> {
                ArrayNode calls = delta.withArrayProperty("tool_calls");
                if (calls.isEmpty()) {
                    calls.addObject().put("index", choice.calls().size() - 1);
                }
                append(calls.get(calls.size() - 1).withObjectProperty("function"), "arguments", text);
            }
        }
    }

    private static void append(ObjectNode object, String field, String text) {
        object.put(field, object.path(field).asString("") + text);
    }

    @Override
    public void token(Choice choice, List<Local.TokenChance> chances) {
        if (options.logProbabilities()) {
            ObjectNode token = chance(chances.getFirst());
            token.putArray("top_logprobs")
                    .addAll(chances.stream().skip(1).map(ChatAnswer::chance).toList());
            logProbabilities(choice).add(token);
            ObjectNode fields = takeDelta();
            fields.putObject("logprobs").putArray("content").add(token);
            send(choice, fields, false);
        } else if (!delta.isEmpty()) {
            send(choice, takeDelta(), false);
        }
    }

    @Override
    public void ended(Choice choice) {
        send(choice, takeDelta(), true);
    }

    @Override
    ObjectNode whole(Choice choice) {
        ObjectNode fields = Replies.object();
        String content = choice.text(Block.Kind.TEXT);
        String thoughts = choice.text(Block.Kind.THOUGHT);
        ObjectNode message = fields.putObject("message")
                .put("role", "assistant")
                .put("content", content.isEmpty() && !choice.calls().isEmpty() ? null : content);
        if (!thoughts.isEmpty()) {
            message.put("reasoning_content", thoughts);
        }
        choice.calls().forEach(block -> message.withArrayProperty("tool_calls").add(call(block)));
        if (options.logProbabilities()) {
            fields.putObject("logprobs").set("content", logProbabilities(choice));
        }
        return fields;
    }

    private ObjectNode takeDelta() {
        ObjectNode fields = Replies.object().set("delta", delta);
        delta = Replies.object();
        return fields;
    }

    private ArrayNode logProbabilities(Choice choice) {
        return logProbabilities.computeIfAbsent(choice, _ -> JsonMapper.shared().createArrayNode());
    }

    private static ObjectNode call(Block block) {
        ObjectNode call = Replies.object().put("id", "call_" + block.id()).put("type", "function");
        call.putObject("function").put("name", block.tool()).put("arguments", block.text());
        return call;
    }

    private static ObjectNode chance(Local.TokenChance chance) {
        ObjectNode entry = Replies.object()
                .put("token", new String(chance.bytes(), StandardCharsets.UTF_8))
                .put("logprob", chance.logProbability());
        ArrayNode bytes = entry.putArray("bytes");
        for (byte value : chance.bytes()) {
            bytes.add(value & 0xFF);
        }
        return entry;
    }
}
