package shoal.verticles.api.openai;

import java.util.Set;
import shoal.verticles.api.generation.CompletionChoice;
import shoal.verticles.api.generation.ResponseWriter;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** The base of the writers of text and chat completions: the envelope, the usage, and {@code shoal}, which tells which nodes computed the answer. */
abstract class CompletionWriter implements ResponseWriter {
    /**
     * @param functions whether a call has the form that goes with OpenAI's older {@code functions}
     * @param customTools the names of the tools that take free text
     */
    record Options(
            boolean usageInStream,
            boolean logProbabilities,
            int samplesPerPrompt,
            boolean functions,
            Set<String> customTools) {}

    final ResponseWriter.Source source;
    final Options options;
    private final String wholeObject;
    private final String chunkObject;

    CompletionWriter(ResponseWriter.Source source, Options options, String wholeObject, String chunkObject) {
        this.source = source;
        this.options = options;
        this.wholeObject = wholeObject;
        this.chunkObject = chunkObject;
    }

    /** The fields of a choice in the whole answer. */
    abstract ObjectNode whole(CompletionChoice choice);

    int generatedTokens(CompletionChoice choice) {
        return choice.ended().tokens();
    }

    final void send(CompletionChoice choice, ObjectNode fields, boolean last) {
        ObjectNode chunk = envelope(chunkObject);
        chunk.putArray("choices").add(entry(choice, last).setAll(fields));
        source.send(last ? chunk.set("shoal", run(choice.ended())) : chunk);
    }

    @Override
    public final ObjectNode finish() {
        if (options.usageInStream()) {
            ObjectNode chunk = envelope(chunkObject);
            chunk.putArray("choices");
            source.send(chunk.set("usage", usage()));
        }
        ObjectNode answer = envelope(wholeObject);
        ArrayNode choices = answer.putArray("choices");
        source.choices().forEach(choice -> choices.add(entry(choice, true).setAll(whole(choice))));
        return answer.set("usage", usage()).set("shoal", run(source.first().ended()));
    }

    @Override
    public final ObjectNode broken(ApiException failure) {
        return ErrorFormat.OPENAI.write(failure);
    }

    private ObjectNode envelope(String object) {
        return JsonResponses.object()
                .put("id", source.id())
                .put("object", object)
                .put("created", source.createdSeconds())
                .put("model", source.model());
    }

    private ObjectNode entry(CompletionChoice choice, boolean last) {
        return JsonResponses.object()
                .put("index", choice.index())
                .put("finish_reason", last ? finishReason(choice) : null)
                .putNull("logprobs");
    }

    private String finishReason(CompletionChoice choice) {
        if (!choice.ended().stopped()) {
            return "length";
        }
        return choice.calls().isEmpty() ? "stop" : options.functions() ? "function_call" : "tool_calls";
    }

    private ObjectNode usage() {
        long prompt = 0;
        long cached = 0;
        long generated = 0;
        long reasoning = 0;
        for (CompletionChoice choice : source.choices()) {
            generated += generatedTokens(choice);
            reasoning += choice.reasoningTokens();
            if (choice.index() % options.samplesPerPrompt() == 0) {
                prompt += choice.accepted().promptTokens();
                cached += choice.ended().cachedTokens();
            }
        }
        ObjectNode usage = JsonResponses.object()
                .put("prompt_tokens", prompt)
                .put("completion_tokens", generated)
                .put("total_tokens", prompt + generated);
        usage.putObject("prompt_tokens_details").put("cached_tokens", cached);
        usage.putObject("completion_tokens_details").put("reasoning_tokens", reasoning);
        return usage;
    }

    private static ObjectNode run(JobMessage.GenerationEvent.Ended ended) {
        ObjectNode run = JsonResponses.object();
        ArrayNode stages = run.putArray("stages");
        for (JobMessage.StageRun stage : ended.stages()) {
            ObjectNode entry = stages.addObject().put("node", stage.node().toHex());
            entry.putArray("layers")
                    .add(stage.layers().first())
                    .add(stage.layers().last());
            entry.put("kernels", stage.kernels());
        }
        return run.put("recoveries", ended.recoveries())
                .put("exact", ended.exact())
                .put("first_token_ms", ended.firstTokenMicros() / 1000.0)
                .put("total_ms", ended.totalMicros() / 1000.0);
    }
}
