package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.OptionalInt;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.text.reply.Continuation;
import shoal.codec.text.reply.Documents;
import shoal.codec.wire.ThinkingBudget;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads a conversation in OpenAI's chat form: messages, tools, and the variables of the template. */
public final class ChatRequestParser {
    private static final int MAX_MESSAGES = 4096;
    private static final JsonMapper JSON = JsonMapper.shared();
    private static final TypeReference<LinkedHashMap<String, @Nullable Object>> OBJECT = new TypeReference<>() {};

    private ChatRequestParser() {}

    /** @throws ApiException naming the field that is wrong */
    public static JobMessage.Prompt.Chat read(ObjectNode body, RequestWarnings warnings) {
        JsonNode messages = body.path("messages");
        if (!messages.isArray() || messages.isEmpty() || messages.size() > MAX_MESSAGES) {
            throw ApiException.wrong(
                    "messages",
                    "messages is "
                            + (messages.isArray() ? "a list of " + messages.size() + " messages" : kind(messages))
                            + ", it must be a list of 1.." + MAX_MESSAGES + " messages");
        }
        ChatMessageNormalizer.normalise((ArrayNode) messages);
        ToolDefinitions tools = ToolDefinitions.read(body);
        List<?> offered = tools.offered().stream().map(ChatRequestParser::map).toList();
        var roles = new JobMessage.Prompt.Chat(
                messages.valueStream()
                        .map(message -> Map.of("role", message.path("role").asString()))
                        .toList(),
                offered.isEmpty() ? null : offered,
                variables(body, messages.get(messages.size() - 1)),
                tools.choice(),
                StructuredOutputParser.schema(body));
        int newest = roles.newest();
        for (int i = 0; i < messages.size(); i++) {
            ChatMessageNormalizer.readContent(
                    (ObjectNode) messages.get(i), "messages[" + i + "]", i < newest, warnings);
        }
        SchemaInstruction.addTo((ArrayNode) messages, body.path("response_format"));
        tools.offered()
                .forEach(tool -> StructuredOutputParser.checkStrict(
                        tool.has("function") ? tool.path("function") : tool, warnings));
        return roles.with(messages.valueStream().map(ChatRequestParser::map).toList());
    }

    private static Map<String, @Nullable Object> map(JsonNode object) {
        return JSON.convertValue(object, OBJECT);
    }

    /** Null if the request leaves it to the model. Some servers have a switch where OpenAI has levels. */
    private static @Nullable String effort(ObjectNode body) {
        for (JsonNode level : List.of(body.path("reasoning_effort"), body.at("/reasoning/effort"))) {
            if (isGiven(level)) {
                return level.asString("");
            }
        }
        return Stream.of("/enable_thinking", "/reasoning/enabled", "/thinking/type", "/thinking")
                .map(body::at)
                .filter(value -> value.isBoolean() || value.isString())
                .map(value -> switch (value.asString()) {
                    case "false", "disabled" -> "none";
                    default -> value.asString();
                })
                .findFirst()
                .orElse(null);
    }

    /** In the spellings of vLLM, Qwen, llama.cpp, Anthropic and OpenRouter. They take -1 for none. */
    private static OptionalInt budget(ObjectNode body) {
        return IntStream.concat(
                        Stream.of(
                                        "thinking_token_budget",
                                        ThinkingBudget.VARIABLE,
                                        "thinking_budget_tokens",
                                        "reasoning_budget_tokens")
                                .mapToInt(name -> budget(body, name)),
                        IntStream.of(
                                budget(body.path("thinking"), "budget_tokens"),
                                budget(body.path("reasoning"), "max_tokens")))
                .filter(tokens -> tokens >= 0)
                .min();
    }

    private static int budget(JsonNode parent, String name) {
        return RequestFields.whole(parent, name, -1, -1, Integer.MAX_VALUE);
    }

    private static boolean isContinued(ObjectNode body, JsonNode last) {
        if (flag(body, Continuation.VARIABLE)) {
            return true;
        }
        boolean isAnswer = last.path("role").asString().equals("assistant");
        boolean opensNoTurn = isGiven(body.path("add_generation_prompt")) && !flag(body, "add_generation_prompt");
        if (opensNoTurn && !isAnswer) {
            throw ApiException.wrong(
                    "add_generation_prompt",
                    "add_generation_prompt is false, which needs a last message of the assistant to continue");
        }
        return isAnswer && (opensNoTurn || ChatMessageNormalizer.asksToBeContinued(last));
    }

    private static List<?> documents(ObjectNode body) {
        var documents = new ArrayList<Object>();
        for (JsonNode given : RequestFields.list(body, Documents.VARIABLE)) {
            if (!given.isString() && !given.isObject()) {
                throw ApiException.wrong(
                        Documents.VARIABLE,
                        "an entry of documents is " + kind(given) + ", it must be a text or an object");
            }
            documents.add(given.isString() ? Map.of("text", given.asString()) : map(given));
        }
        return documents;
    }

    private static Map<String, @Nullable Object> variables(ObjectNode body, JsonNode last) {
        var variables = new LinkedHashMap<String, @Nullable Object>();
        String effort = effort(body);
        if (effort != null) {
            // Templates know three levels at most, and two names for the switch.
            variables.put(
                    "reasoning_effort",
                    switch (effort) {
                        case "none", "minimal", "low" -> "low";
                        case "high", "xhigh", "max" -> "high";
                        default -> "medium";
                    });
            boolean thinks = !effort.equals("none");
            variables.put("enable_thinking", thinks);
            variables.put("thinking", thinks);
        }
        budget(body).ifPresent(tokens -> variables.put(ThinkingBudget.VARIABLE, tokens));
        if (isContinued(body, last)) {
            variables.put(Continuation.VARIABLE, true);
        }
        List<?> documents = documents(body);
        if (!documents.isEmpty()) {
            variables.put(Documents.VARIABLE, documents);
        }
        JsonNode further = body.path("chat_template_kwargs");
        if (isGiven(further)) {
            if (!further.isObject()) {
                throw ApiException.wrong(
                        "chat_template_kwargs", "chat_template_kwargs is " + kind(further) + ", it must be an object");
            }
            variables.putAll(map(further));
        }
        return variables;
    }
}
