package shoal.verticles.api.openai;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.kind;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.InfillParamsParser;
import shoal.verticles.api.generation.ResponseOptions;
import shoal.verticles.api.generation.StreamFraming;
import shoal.verticles.api.generation.ToolDefinitions;
import shoal.verticles.api.generation.TranslatedRequest;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads the bodies of {@code /v1/completions} and {@code /v1/chat/completions}. */
final class CompletionRequest {
    private static final int DEFAULT_COMPLETION_TOKENS = 16; // as in OpenAI's API

    private CompletionRequest() {}

    static TranslatedRequest chat(ObjectNode body, RequestWarnings warnings) {
        return translation(body, GenerationRequest.chat(body, warnings), true, TextCompletionWriter.Echo.NONE);
    }

    static TranslatedRequest completion(ObjectNode body, RequestWarnings warnings) {
        boolean echo = flag(body, "echo");
        if (echo && InfillParamsParser.hasSuffix(body)) {
            throw ApiException.wrong("echo", "echo does not go with suffix; leave one of them out");
        }
        // Evaluation programs ask so for the prompt's scores alone. Without echo, 0 means no limit.
        boolean promptOnly = echo
                && body.path("max_tokens").isInt()
                && body.path("max_tokens").asInt() == 0;
        if (promptOnly) {
            body.put("max_tokens", 1);
        }
        var request = GenerationRequest.of(body, prompts(body), DEFAULT_COMPLETION_TOKENS, echo, warnings);
        return translation(
                body,
                request,
                false,
                echo ? new TextCompletionWriter.Echo(request.prompts(), promptOnly) : TextCompletionWriter.Echo.NONE);
    }

    private static List<JobMessage.Prompt> prompts(ObjectNode body) {
        JsonNode prompt = body.path("prompt");
        boolean several =
                prompt.isArray() && !prompt.isEmpty() && !prompt.get(0).isNumber();
        return (several ? prompt.valueStream() : Stream.of(prompt))
                .map(one -> prompt(one, body))
                .toList();
    }

    private static JobMessage.Prompt prompt(JsonNode one, ObjectNode body) {
        if (!one.isString() && !one.isArray()) {
            throw ApiException.wrong(
                    "prompt", "prompt is " + kind(one) + ", it must be one text, token ids, or a list of either");
        }
        if (one.isArray() && InfillParamsParser.hasSuffix(body)) {
            throw ApiException.wrong("suffix", "suffix goes with a prompt that is a text, not with token ids");
        }
        return one.isString()
                ? InfillParamsParser.prompt(one.asString(), body)
                : new JobMessage.Prompt.Tokens(RequestFields.tokenIds(one, "prompt"));
    }

    private static TranslatedRequest translation(
            ObjectNode body, GenerationRequest request, boolean chat, TextCompletionWriter.Echo echo) {
        JsonNode stream = body.path("stream_options");
        boolean resumable = request.stream() && flag(stream, "resumable");
        if (resumable && !echo.prompts().isEmpty()) {
            throw ApiException.wrong("echo", "a stream with echo is not resumable; leave one of them out");
        }
        Set<String> customTools = body.path("tools")
                .valueStream()
                .filter(tool -> chat && ToolDefinitions.isCustom(tool))
                .map(tool ->
                        ToolDefinitions.function(tool, "tools[].").path("name").asString())
                .collect(Collectors.toSet());
        if (resumable && !customTools.isEmpty()) {
            throw ApiException.wrong("tools", "a stream with custom tools is not resumable; leave one of them out");
        }
        var options = new CompletionWriter.Options(
                request.stream() && flag(stream, "include_usage"),
                request.logProbabilities(),
                request.samplesPerPrompt(),
                chat && ToolDefinitions.areFunctions(body),
                customTools);
        return new TranslatedRequest(request, form(chat, options, echo, resumable));
    }

    static ResponseOptions inherited(JsonNode journal) {
        return form(
                flag(journal, "chat"),
                new CompletionWriter.Options(
                        flag(journal, "usage"), flag(journal, "chances"), 1, flag(journal, "functions"), Set.of()),
                TextCompletionWriter.Echo.NONE,
                true);
    }

    private static ResponseOptions form(
            boolean chat, CompletionWriter.Options options, TextCompletionWriter.Echo echo, boolean resumable) {
        ObjectNode journal = JsonResponses.object()
                .put("chat", chat)
                .put("usage", options.usageInStream())
                .put("chances", options.logProbabilities())
                .put("functions", options.functions());
        return new ResponseOptions(
                chat ? "chatcmpl-" : "cmpl-",
                StreamFraming.NUMBERED_EVENTS,
                source -> chat
                        ? new ChatCompletionWriter(source, options)
                        : new TextCompletionWriter(source, options, echo),
                resumable ? journal : null);
    }
}
