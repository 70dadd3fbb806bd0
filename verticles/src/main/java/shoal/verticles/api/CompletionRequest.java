package shoal.verticles.api;

import static shoal.verticles.api.Fields.flag;
import static shoal.verticles.api.Fields.isGiven;
import static shoal.verticles.api.Fields.kind;
import static shoal.verticles.api.Fields.whole;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.bridge.model.text.reply.ToolChoice;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.bus.Local;
import tools.jackson.core.type.TypeReference;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * What a program asked for at /v1/completions or /v1/chat/completions. What would change the answer and cannot be done is refused
 * by name; other unknown fields are passed over, as clients send them freely.
 *
 * @param model as the client named it, or null if it did not
 * @param maxTokens 0 for as many as fit
 * @param chosen the sampling settings that the client gave itself
 * @param usageInStream whether a stream ends with a chunk that counts tokens
 * @param resumable whether a stream goes on for a while when its client is gone, which may come back
 * @param logProbabilities whether each token's log probability is told
 */
record CompletionRequest(
        @Nullable String model,
        Local.Prompt prompt,
        int maxTokens,
        Sampling sampling,
        SamplingValues chosen,
        List<String> stop,
        boolean stream,
        boolean usageInStream,
        boolean resumable,
        boolean logProbabilities) {
    static final int MAX_STOPS = 16;
    static final int MAX_STOP_LENGTH = 256;
    static final int MAX_MESSAGES = 4096;
    private static final int DEFAULT_COMPLETION_TOKENS = 16; // as in OpenAI's API
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final TypeReference<LinkedHashMap<String, @Nullable Object>> OBJECT = new TypeReference<>() {};
    private static final TypeReference<List<Object>> LIST = new TypeReference<>() {};

    /** @throws ApiException naming the field that is wrong */
    static CompletionRequest completion(ObjectNode body) {
        if (isGiven(body.path("suffix"))) {
            throw ApiException.wrong("suffix", "suffix is not supported; put all text into prompt");
        }
        if (flag(body, "echo")) {
            throw ApiException.wrong("echo", "echo is not supported; the prompt is known to who asks");
        }
        JsonNode prompt = body.path("prompt");
        if (prompt instanceof ArrayNode list && list.size() == 1 && list.get(0).isString()) {
            prompt = list.get(0);
        }
        if (!prompt.isString()) {
            throw ApiException.wrong("prompt", "prompt is " + kind(prompt) + ", it must be one text");
        }
        return of(body, new Local.Prompt.Text(prompt.asString()), DEFAULT_COMPLETION_TOKENS);
    }

    /** @throws ApiException naming the field that is wrong */
    static CompletionRequest chat(ObjectNode body) {
        JsonNode messages = body.path("messages");
        if (!messages.isArray() || messages.isEmpty() || messages.size() > MAX_MESSAGES) {
            throw ApiException.wrong(
                    "messages",
                    "messages is "
                            + (messages.isArray() ? "a list of " + messages.size() + " messages" : kind(messages))
                            + ", it must be a list of 1.." + MAX_MESSAGES + " messages");
        }
        var list = new ArrayList<Object>();
        for (int i = 0; i < messages.size(); i++) {
            list.add(message(messages.get(i), "messages[" + i + "]"));
        }
        JsonNode tools = body.path("tools");
        if (isGiven(tools) && !tools.isArray()) {
            throw ApiException.wrong("tools", "tools is " + kind(tools) + ", it must be a list");
        }
        var variables = new LinkedHashMap<String, @Nullable Object>();
        JsonNode further = body.path("chat_template_kwargs");
        if (isGiven(further)) {
            if (!further.isObject()) {
                throw ApiException.wrong(
                        "chat_template_kwargs", "chat_template_kwargs is " + kind(further) + ", it must be an object");
            }
            variables.putAll(JSON.convertValue(further, OBJECT));
        }
        return of(
                body,
                new Local.Prompt.Chat(
                        list,
                        tools.isArray() && !tools.isEmpty() ? JSON.convertValue(tools, LIST) : null,
                        variables,
                        ToolChoice.AUTO),
                0);
    }

    /** Checks a message. The model's template decides later which form it takes. */
    private static Map<String, @Nullable Object> message(JsonNode message, String path) {
        if (!(message instanceof ObjectNode object) || !object.path("role").isString()) {
            throw ApiException.wrong(path, path + " must be an object with a role and a content");
        }
        JsonNode content = object.path("content");
        if (content instanceof ArrayNode parts) {
            for (JsonNode part : parts) {
                if (!part.path("type").asString("").equals("text")
                        || !part.path("text").isString()) {
                    throw ApiException.wrong(
                            path + ".content", path + ".content has a part that is no text; only texts are understood");
                }
            }
        } else if (isGiven(content) && !content.isString()) {
            throw ApiException.wrong(path + ".content", path + ".content is " + kind(content) + ", it must be a text");
        }
        return JSON.convertValue(object, OBJECT);
    }

    private static CompletionRequest of(ObjectNode body, Local.Prompt prompt, int defaultTokens) {
        if (whole(body, "n", 1, 1, 1) != 1 || whole(body, "best_of", 1, 1, 1) != 1) {
            throw new IllegalStateException("checked by their bounds");
        }
        int maxTokens = whole(
                body,
                "max_completion_tokens",
                whole(body, "max_tokens", defaultTokens, 0, Frame.Generate.MAX_TOKENS),
                0,
                Frame.Generate.MAX_TOKENS);
        int logProbabilities = logProbabilities(body);
        boolean stream = flag(body, "stream");
        return new CompletionRequest(
                body.path("model").asString("").isEmpty()
                        ? null
                        : body.get("model").asString(),
                prompt,
                maxTokens,
                SamplingFields.read(body, Math.max(0, logProbabilities)),
                SamplingFields.chosen(body),
                stop(body.path("stop")),
                stream,
                stream && flag(body.path("stream_options"), "include_usage"),
                stream && flag(body.path("stream_options"), "resumable"),
                logProbabilities >= 0);
    }

    /**
     * How many of the likeliest tokens are told beside the chosen one's log probability; -1 for none at all. In a chat
     * {@code logprobs} is true or false and {@code top_logprobs} a number, in a completion {@code logprobs} is the number.
     */
    private static int logProbabilities(ObjectNode body) {
        JsonNode asked = body.path("logprobs");
        if (asked.isNumber()) {
            return whole(body, "logprobs", 0, 0, Sampling.MAX_LOGPROBS);
        }
        int top = whole(body, "top_logprobs", 0, 0, Sampling.MAX_LOGPROBS);
        return flag(body, "logprobs") ? top : -1;
    }

    private static List<String> stop(JsonNode stop) {
        if (!isGiven(stop)) {
            return List.of();
        }
        var texts = new ArrayList<String>();
        for (JsonNode text : stop.isArray() ? stop : JSON.createArrayNode().add(stop)) {
            if (!text.isString()
                    || text.asString().isEmpty()
                    || text.asString().length() > MAX_STOP_LENGTH
                    || texts.size() == MAX_STOPS) {
                throw ApiException.wrong(
                        "stop",
                        "stop must be one text or a list of up to " + MAX_STOPS + ", each of 1.." + MAX_STOP_LENGTH
                                + " characters");
            }
            texts.add(text.asString());
        }
        return texts;
    }

    /** What another coordinator needs to know to tell a streamed answer to its client; null if none should. */
    @Nullable String form(long createdSeconds) {
        return !resumable
                ? null
                : JSON.writeValueAsString(JSON.createObjectNode()
                        .put("chat", prompt instanceof Local.Prompt.Chat)
                        .put("usage", usageInStream)
                        .put("chances", logProbabilities)
                        .put("created", createdSeconds));
    }

    /** A streamed answer as its form tells, without what it was asked. */
    static CompletionRequest ofForm(String form) {
        JsonNode json = JSON.readTree(form);
        boolean chat = json.path("chat").asBoolean(false);
        return new CompletionRequest(
                null,
                chat ? new Local.Prompt.Chat(List.of(), null, Map.of(), ToolChoice.AUTO) : new Local.Prompt.Text(""),
                0,
                Sampling.GREEDY,
                SamplingValues.NONE,
                List.of(),
                true,
                json.path("usage").asBoolean(false),
                true,
                json.path("chances").asBoolean(false));
    }

    /** Seconds since 1970. */
    static long created(String form) {
        return JSON.readTree(form).path("created").asLong(0);
    }
}
