package shoal.verticles.api.openai;

import static shoal.verticles.api.http.Fields.flag;
import static shoal.verticles.api.http.Fields.kind;

import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.verticles.api.generation.AnswerForm;
import shoal.verticles.api.generation.Framing;
import shoal.verticles.api.generation.GapFields;
import shoal.verticles.api.generation.GenerationRequest;
import shoal.verticles.api.generation.ToolFields;
import shoal.verticles.api.generation.Translation;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.Fields;
import shoal.verticles.api.http.Replies;
import shoal.verticles.api.http.Warnings;
import shoal.verticles.bus.Local;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads the bodies of {@code /v1/completions} and {@code /v1/chat/completions}. */
final class CompletionRequest {
    private static final int DEFAULT_COMPLETION_TOKENS = 16; // as in OpenAI's API

    private CompletionRequest() {}

    static Translation chat(ObjectNode body, Warnings warnings) {
        return translation(body, GenerationRequest.chat(body, warnings), true, TextAnswer.Echo.NONE);
    }

    static Translation completion(ObjectNode body) {
        boolean echo = flag(body, "echo");
        if (echo && GapFields.hasSuffix(body)) {
            throw ApiException.wrong("echo", "echo does not go with suffix; leave one of them out");
        }
        // Evaluation programs ask so for the prompt's scores alone. Without echo, 0 means no limit.
        boolean promptOnly = echo
                && body.path("max_tokens").isInt()
                && body.path("max_tokens").asInt() == 0;
        if (promptOnly) {
            body.put("max_tokens", 1);
        }
        var request = GenerationRequest.of(body, prompts(body), DEFAULT_COMPLETION_TOKENS, echo);
        return translation(
                body, request, false, echo ? new TextAnswer.Echo(request.prompts(), promptOnly) : TextAnswer.Echo.NONE);
    }

    private static List<Local.Prompt> prompts(ObjectNode body) {
        JsonNode prompt = body.path("prompt");
        boolean several =
                prompt.isArray() && !prompt.isEmpty() && !prompt.get(0).isNumber();
        return (several ? prompt.valueStream() : Stream.of(prompt))
                .map(one -> prompt(one, body))
                .toList();
    }

    private static Local.Prompt prompt(JsonNode one, ObjectNode body) {
        if (!one.isString() && !one.isArray()) {
            throw ApiException.wrong(
                    "prompt", "prompt is " + kind(one) + ", it must be one text, token ids, or a list of either");
        }
        if (one.isArray() && GapFields.hasSuffix(body)) {
            throw ApiException.wrong("suffix", "suffix goes with a prompt that is a text, not with token ids");
        }
        return one.isString()
                ? GapFields.prompt(one.asString(), body)
                : new Local.Prompt.Tokens(Fields.tokenIds(one, "prompt"));
    }

    private static Translation translation(
            ObjectNode body, GenerationRequest request, boolean chat, TextAnswer.Echo echo) {
        JsonNode stream = body.path("stream_options");
        boolean resumable = request.stream() && flag(stream, "resumable");
        if (resumable && !echo.prompts().isEmpty()) {
            throw ApiException.wrong("echo", "a stream with echo is not resumable; leave one of them out");
        }
        Set<String> customTools = body.path("tools")
                .valueStream()
                .filter(tool -> chat && ToolFields.isCustom(tool))
                .map(tool -> ToolFields.function(tool, "tools[].").path("name").asString())
                .collect(Collectors.toSet());
        if (resumable && !customTools.isEmpty()) {
            throw ApiException.wrong("tools", "a stream with custom tools is not resumable; leave one of them out");
        }
        var options = new CompletionAnswer.Options(
                request.stream() && flag(stream, "include_usage"),
                request.logProbabilities(),
                request.samplesPerPrompt(),
                chat && ToolFields.areFunctions(body),
                customTools);
        return new Translation(request, form(chat, options, echo, resumable));
    }

    static AnswerForm inherited(JsonNode journal) {
        return form(
                flag(journal, "chat"),
                new CompletionAnswer.Options(
                        flag(journal, "usage"), flag(journal, "chances"), 1, flag(journal, "functions"), Set.of()),
                TextAnswer.Echo.NONE,
                true);
    }

    private static AnswerForm form(
            boolean chat, CompletionAnswer.Options options, TextAnswer.Echo echo, boolean resumable) {
        ObjectNode journal = Replies.object()
                .put("chat", chat)
                .put("usage", options.usageInStream())
                .put("chances", options.logProbabilities())
                .put("functions", options.functions());
        return new AnswerForm(
                chat ? "chatcmpl-" : "cmpl-",
                Framing.NUMBERED_EVENTS,
                source -> chat ? new ChatAnswer(source, options) : new TextAnswer(source, options, echo),
                resumable ? journal : null);
    }
}
