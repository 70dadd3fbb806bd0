package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.flag;
import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;
import static shoal.verticles.api.http.RequestFields.whole;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.JournalFrame;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.api.http.RequestFootprint;
import shoal.verticles.api.http.RequestWarnings;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * A client's request for a generation, whichever API it speaks. Each vendor's package rewrites its body to OpenAI's fields, which are read
 * here. {@link shoal.verticles.api.http.FieldSupportTable} has dealt with the fields that are not honoured.
 *
 * @param prompts one for each choice of the answer
 * @param maxTokens 0 for as many as fit
 * @param chosen the sampling settings that the client gave itself
 * @param truncation null if a prompt that is too long is refused
 * @param scorePrompt whether the prompt's tokens get log probabilities too
 */
public record GenerationRequest(
        List<JobMessage.Prompt> prompts,
        int samplesPerPrompt,
        int maxTokens,
        Sampling sampling,
        SamplingValues chosen,
        List<String> stop,
        JobMessage.EndTokens endTokens,
        JobMessage.@Nullable Truncation truncation,
        boolean stream,
        boolean logProbabilities,
        boolean scorePrompt) {
    private static final int MAX_STOPS = 16;
    private static final int MAX_STOP_LENGTH = 256;
    private static final int MAX_SAMPLES = 128;
    private static final int MAX_CHOICES = 1024;

    /** @throws ApiException naming the field that is wrong */
    public static GenerationRequest chat(ObjectNode body, RequestWarnings warnings) {
        return of(body, List.of(ChatRequestParser.read(body, warnings)), 0, false, warnings);
    }

    /** @throws ApiException naming the field that is wrong */
    public static GenerationRequest of(
            ObjectNode body,
            List<JobMessage.Prompt> prompts,
            int defaultTokens,
            boolean echo,
            RequestWarnings warnings) {
        int samples = whole(body, "n", 1, 1, MAX_SAMPLES);
        whole(body, "best_of", 1, 1, samples);
        if ((long) samples * prompts.size() > MAX_CHOICES) {
            throw ApiException.wrong(
                    "prompt",
                    prompts.size() + " prompts with n = " + samples + " are more than " + MAX_CHOICES
                            + " choices; send several requests");
        }
        if (!(prompts.getFirst() instanceof JobMessage.Prompt.Chat)) {
            SchemaInstruction.warnIfUnseen(body.path("response_format"), warnings);
        }
        int logProbabilities = logProbabilities(body);
        return new GenerationRequest(
                prompts.stream()
                        .flatMap(prompt -> Collections.nCopies(samples, prompt).stream())
                        .toList(),
                samples,
                tokenLimit(body, "max_completion_tokens", tokenLimit(body, "max_tokens", defaultTokens)),
                SamplingParamsParser.read(body, Math.max(0, logProbabilities), warnings),
                SamplingParamsParser.chosen(body),
                stop(body.path("stop")),
                endTokens(body),
                truncation(body, prompts.getFirst()),
                flag(body, "stream"),
                logProbabilities >= 0,
                echo && logProbabilities >= 0);
    }

    /** Reads a limit of new tokens. 0 leaves it to the model's preset, and -1 lifts that too. */
    public static int tokenLimit(JsonNode body, String name, int otherwise) {
        JsonNode value = body.path(name);
        if (!isGiven(value)) {
            return otherwise;
        }
        if (!value.canConvertToExactIntegral() || value.asDouble(0) < -1) {
            throw ApiException.wrong(
                    name, name + " is " + kind(value) + ", it must be a count of tokens, or -1 for no limit");
        }
        return value.asDouble(0) < 0
                ? GenerationFrame.Generate.MAX_TOKENS
                : (int) Math.min(value.asDouble(0), GenerationFrame.Generate.MAX_TOKENS);
    }

    /**
     * The text that the choices have beyond what the request has brought. Each holds its own prompt's tokens.
     *
     * @param textBytes of the request with its documents
     */
    long repeatedBytes(long textBytes) {
        long suffix =
                prompts.getFirst() instanceof JobMessage.Prompt.Gap gap ? RequestFootprint.bytesOf(gap.after()) : 0;
        return textBytes * (samplesPerPrompt - 1) + suffix * (prompts.size() - samplesPerPrompt);
    }

    /** The samples of one prompt get consecutive seeds, so the first one is the answer that n = 1 gives. */
    JobMessage.StartGeneration start(int choice, JobMessage.Client client) {
        return new JobMessage.StartGeneration(
                client.answer(),
                prompts.get(choice),
                maxTokens,
                sampling.withSeed(sampling.seed() + choice % samplesPerPrompt),
                chosen,
                stop,
                endTokens,
                truncation,
                logProbabilities,
                scorePrompt,
                client,
                null,
                null);
    }

    /** The request that a journal has. */
    static GenerationRequest of(JournalFrame.JournalBegun begun) {
        return new GenerationRequest(
                List.of(new JobMessage.Prompt.Journalled(begun)),
                1,
                begun.maxTokens(),
                begun.sampling(),
                SamplingValues.NONE,
                begun.stop(),
                JobMessage.EndTokens.OWN,
                null,
                true,
                begun.chances(),
                false);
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
        return (isGiven(asked) ? flag(body, "logprobs") : top > 0) ? top : -1;
    }

    private static JobMessage.EndTokens endTokens(ObjectNode body) {
        JsonNode further = body.path("stop_token_ids");
        return new JobMessage.EndTokens(
                flag(body, "ignore_eos"),
                isGiven(further) ? Set.copyOf(RequestFields.tokenIds(further, "stop_token_ids")) : Set.of());
    }

    private static JobMessage.@Nullable Truncation truncation(ObjectNode body, JobMessage.Prompt prompt) {
        JsonNode side = body.path("truncation_side");
        boolean keepsStart = side.asString("").equals("right") && !(prompt instanceof JobMessage.Prompt.Chat);
        if (isGiven(side) && !keepsStart && !side.asString("").equals("left")) {
            throw ApiException.wrong(
                    "truncation_side", "truncation_side is " + kind(side) + ", allowed are left, and for a text right");
        }
        int most = RequestFields.truncateAt(body);
        return most == 0
                ? null
                : new JobMessage.Truncation(
                        most, keepsStart, body.path("num_ctx").asInt(0) == most);
    }

    private static List<String> stop(JsonNode stop) {
        if (!isGiven(stop)) {
            return List.of();
        }
        var texts = new ArrayList<String>();
        for (JsonNode text :
                stop.isArray() ? stop : JsonMapper.shared().createArrayNode().add(stop)) {
            if (!text.isString() || text.asString().length() > MAX_STOP_LENGTH || texts.size() == MAX_STOPS) {
                throw ApiException.wrong(
                        "stop",
                        "stop must be one text or a list of up to " + MAX_STOPS + ", each of up to " + MAX_STOP_LENGTH
                                + " characters");
            }
            if (!text.asString().isEmpty()) {
                texts.add(text.asString());
            }
        }
        return texts;
    }
}
