package shoal.verticles.api.ollama;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;
import static shoal.verticles.api.http.RequestFields.list;
import static shoal.verticles.api.http.RequestFields.text;

import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.ThinkingBudget;
import shoal.verticles.api.generation.ChatBodyBuilder;
import shoal.verticles.api.generation.ChatMessageNormalizer;
import shoal.verticles.api.generation.ContentPartParser;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.ImagePartTranslator;
import shoal.verticles.api.generation.InfillParamsParser;
import shoal.verticles.api.generation.ResponseOptions;
import shoal.verticles.api.generation.StreamFraming;
import shoal.verticles.api.generation.TranslatedRequest;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates the bodies of {@code /api/chat} and {@code /api/generate}. Ollama's options have llama.cpp's names, as Shoal's do. */
final class OllamaRequest {
    private static final int FILL_CONTEXT = -2;

    private OllamaRequest() {}

    static TranslatedRequest chat(ObjectNode body, RequestWarnings warnings) {
        ChatBodyBuilder chat = settings(body);
        // Ollama's calls need no ids: results come in the order of the calls.
        var unanswered = new ArrayDeque<String>();
        List<JsonNode> messages = list(body, "messages");
        for (int i = 0; i < messages.size(); i++) {
            message(chat, messages.get(i), i, unanswered);
        }
        // A schema describes a whole answer, so with one the model begins a new message.
        if (!chat.json().hasNonNull("json_schema") && !chat.json().hasNonNull("response_format")) {
            chat.continueAnswer();
        }
        return translation(GenerationRequest.chat(chat.json().set("tools", body.path("tools")), warnings), true);
    }

    private static void message(ChatBodyBuilder chat, JsonNode message, int index, Deque<String> unanswered) {
        String path = "messages[" + index + "].";
        String role = ChatMessageNormalizer.role(message, path);
        JsonNode content = withImages(message, message.path("content"));

        switch (role) {
            case "assistant" -> {
                chat.thought(ContentPartParser.thought(message));
                chat.message(role, content, path + "content");
                unanswered.clear();
                for (JsonNode call : list(message, "tool_calls")) {
                    unanswered.add(call.path("id").asString("call_" + index + "_" + unanswered.size()));
                    chat.call(
                            unanswered.getLast(),
                            text(call.path("function"), path + "tool_calls[].function.", "name"),
                            call.at("/function/arguments"));
                }
            }
            case "tool" -> {
                ObjectNode result = chat.result(
                        message.path("tool_call_id")
                                .asString(Objects.requireNonNullElse(unanswered.poll(), "call_" + index)),
                        "",
                        content,
                        path + "content");
                if (message.path("tool_name").isString()) {
                    result.set("name", message.path("tool_name"));
                }
            }
            default -> chat.message(role, content, path + "content");
        }
    }

    /** @param raw whether the prompt is continued as it is, without the chat template */
    static TranslatedRequest generate(ObjectNode body, boolean raw, RequestWarnings warnings) {
        ChatBodyBuilder chat = settings(body);
        String prompt = isGiven(body.path("prompt")) ? text(body, "", "prompt") : "";
        String system = ContentPartParser.text(body.path("system"), "system");
        if (InfillParamsParser.hasSuffix(body)) {
            refuse(body, "images", "pictures need the chat template, so leave suffix out");
            if (!system.isEmpty()) {
                warnings.ignored("system", "a prompt with a suffix has no place for it");
            }
            return translation(
                    GenerationRequest.of(
                            chat.json(), List.of(InfillParamsParser.prompt(prompt, body)), 0, false, warnings),
                    false);
        }
        if (raw) {
            if (flag(body, "raw")) {
                refuse(body, "system", "it needs the chat template, so leave raw out");
            } else if (!system.isEmpty()) {
                prompt = system + "\n\n" + prompt; // The model has no template.
            }
            refuse(body, "images", "pictures need the chat template, so leave raw out");
            return translation(
                    GenerationRequest.of(chat.json(), List.of(new JobMessage.Prompt.Text(prompt)), 0, false, warnings),
                    false);
        }
        if (!system.isEmpty()) {
            chat.message("system", system);
        }
        chat.message("user", withImages(body, body.path("prompt")), "prompt");
        return translation(GenerationRequest.chat(chat.json(), warnings), false);
    }

    /** Ollama puts a message's images before its text. */
    private static JsonNode withImages(JsonNode message, JsonNode content) {
        ArrayNode parts = JsonMapper.shared().createArrayNode();
        for (JsonNode image : list(message, "images")) {
            if (!image.isString()) {
                throw ApiException.wrong("images", "an entry of images is " + kind(image) + ", it must be base64");
            }
            parts.add(ImagePartTranslator.of(image.asString()));
        }
        if (parts.isEmpty()) {
            return content;
        }
        return content instanceof ArrayNode more ? parts.addAll(more) : isGiven(content) ? parts.add(content) : parts;
    }

    private static ChatBodyBuilder settings(ObjectNode body) {
        JsonNode options = body.path("options");
        if (isGiven(options) && !options.isObject()) {
            throw ApiException.wrong("options", "options is " + kind(options) + ", it must be an object");
        }
        var chat = new ChatBodyBuilder(
                options instanceof ObjectNode given
                        ? JsonResponses.object().setAll(body).setAll(given)
                        : body);
        ObjectNode json =
                OllamaDefaults.addTo(chat.json()).put("stream", !isGiven(body.path("stream")) || flag(body, "stream"));
        if (!json.hasNonNull("repeat_last_n")
                && (options.hasNonNull("presence_penalty") || options.hasNonNull("frequency_penalty"))) {
            json.put("repeat_last_n", Sampling.Penalties.NONE.lastN()); // Ollama's own penalties have this window.
        }
        json.put(
                "max_tokens",
                options.path("num_predict").asInt(0) == FILL_CONTEXT
                        ? -1
                        : GenerationRequest.tokenLimit(
                                options, "num_predict", GenerationRequest.tokenLimit(json, "max_tokens", 0)));
        if (!json.hasNonNull("truncate_prompt_tokens") && (!isGiven(body.path("truncate")) || flag(body, "truncate"))) {
            json.put("truncate_prompt_tokens", -1);
        }
        JsonNode think = body.path("think");
        if (think.isBoolean()) {
            json.put("reasoning_effort", think.asBoolean() ? "medium" : "none");
        } else if (think.isNumber()) {
            json.put("reasoning_effort", think.asInt(1) == 0 ? "none" : "medium")
                    .set(ThinkingBudget.VARIABLE, think);
        } else if (isGiven(think)) {
            json.set("reasoning_effort", think);
        }
        JsonNode format = body.path("format");
        if (format.isObject()) {
            json.set("json_schema", format);
        } else if (format.asString("").equals("json")) {
            json.putObject("response_format").put("type", "json_object");
        } else {
            refuse(body, "format", "send \"json\" or a JSON schema");
        }
        return chat;
    }

    /** Clients send these fields empty where they do not use them. */
    private static void refuse(JsonNode parent, String name, String remedy) {
        JsonNode value = parent.path(name);
        if (!value.isEmpty() || !value.asString("").isEmpty()) {
            throw ApiException.wrong(name, name + " is " + kind(value) + ", which is not supported; " + remedy);
        }
    }

    private static TranslatedRequest translation(GenerationRequest request, boolean chat) {
        return new TranslatedRequest(
                request,
                new ResponseOptions(
                        "ollama-", StreamFraming.JSON_LINES, source -> new OllamaResponseWriter(source, chat), null));
    }
}
