package shoal.verticles.api.generation;

import static shoal.verticles.api.http.RequestFields.isGiven;
import static shoal.verticles.api.http.RequestFields.kind;
import static shoal.verticles.api.http.RequestFields.number;
import static shoal.verticles.api.http.RequestFields.whole;

import java.security.SecureRandom;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SamplingValues;
import shoal.codec.wire.SamplingValues.Setting;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestWarnings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Reads a request's sampling parameters: OpenAI's, and by the names of llama.cpp's server those that OpenAI's API lacks. */
final class SamplingParamsParser {
    private SamplingParamsParser() {}

    /**
     * @param logprobs of how many of the likeliest tokens the log probabilities are told
     * @throws ApiException naming the field that is wrong
     */
    static Sampling read(ObjectNode body, int logprobs, RequestWarnings warnings) {
        try {
            return new Sampling(
                    number(body, "temperature", number(body, "default_temperature", 1, 0, 2), 0, 2),
                    topK(body, "top_k", topK(body, "default_top_k", 0)),
                    number(body, "top_p", number(body, "default_top_p", 1, 0, 1), 0, 1),
                    number(body, "min_p", 0, 0, 1),
                    number(body, "typical_p", 1, 0, 1),
                    penalties(body),
                    new Sampling.Dry(
                            number(body, "dry_multiplier", 0, 0, 100),
                            number(body, "dry_base", Sampling.Dry.NONE.base(), 1, 100),
                            whole(
                                    body,
                                    "dry_allowed_length",
                                    Sampling.Dry.NONE.allowedLength(),
                                    1,
                                    Sampling.MAX_LAST_N),
                            whole(body, "dry_penalty_last_n", Sampling.Dry.NONE.lastN(), -1, Sampling.MAX_LAST_N),
                            breakers(body.path("dry_sequence_breakers"))),
                    new Sampling.Xtc(
                            number(body, "xtc_probability", 0, 0, 1),
                            number(body, "xtc_threshold", Sampling.Xtc.NONE.threshold(), 0, 1)),
                    mirostat(body),
                    biases(body.path("logit_bias")),
                    StructuredOutputParser.read(body, warnings),
                    null,
                    logprobs,
                    seed(body));
        } catch (IllegalArgumentException tooMuch) {
            throw ApiException.refused(String.valueOf(tooMuch.getMessage()));
        }
    }

    /** The settings that the request chooses itself, which the model's recommendations must not replace. Call after {@link #read}. */
    static SamplingValues chosen(ObjectNode body) {
        var values = new EnumMap<Setting, Float>(Setting.class);
        for (Setting setting : Setting.values()) {
            JsonNode value = body.path(field(setting));
            if (isGiven(value)) {
                values.put(
                        setting, (float) (setting == Setting.TOP_K ? Math.max(0, value.asDouble()) : value.asDouble()));
            }
        }
        return new SamplingValues(values);
    }

    /** vLLM's -1 is off too. */
    private static int topK(ObjectNode body, String name, int otherwise) {
        return Math.max(0, whole(body, name, otherwise, -1, Sampling.MAX_TOP_K));
    }

    private static String field(Setting setting) {
        return switch (setting) {
            case TEMP -> "temperature";
            case PENALTY_LAST_N -> "repeat_last_n";
            case PENALTY_REPEAT -> "repeat_penalty";
            case TOP_K, TOP_P, MIN_P, XTC_PROBABILITY, XTC_THRESHOLD, MIROSTAT, MIROSTAT_TAU, MIROSTAT_ETA ->
                setting.key();
        };
    }

    private static Sampling.@Nullable Mirostat mirostat(ObjectNode body) {
        int version = whole(body, "mirostat", 0, 0, 2);
        if (version == 1) {
            throw ApiException.wrong("mirostat", "mirostat is 1, allowed are 0 and 2");
        }
        var wanted =
                new Sampling.Mirostat(number(body, "mirostat_tau", 5, 0, 100), number(body, "mirostat_eta", 0.1, 0, 1));
        return version == 0 ? null : wanted;
    }

    private static List<String> breakers(JsonNode list) {
        if (!isGiven(list)) {
            return Sampling.Dry.NONE.breakers();
        }
        if (!list.isArray() || !list.valueStream().allMatch(JsonNode::isString)) {
            throw ApiException.wrong(
                    "dry_sequence_breakers", "dry_sequence_breakers is " + kind(list) + ", it must be a list of texts");
        }
        return list.valueStream().map(JsonNode::asString).toList();
    }

    /** OpenAI's form: an object from token ids to -100..100. */
    private static List<Sampling.Bias> biases(JsonNode given) {
        var biases = new ArrayList<Sampling.Bias>();
        if (isGiven(given) && !given.isObject()) {
            throw ApiException.wrong(
                    "logit_bias", "logit_bias is " + kind(given) + ", it must be an object from token ids to numbers");
        }
        for (Map.Entry<String, JsonNode> entry : given.properties()) {
            JsonNode bias = entry.getValue();
            if (!bias.isNumber() || Math.abs(bias.asDouble()) > 100) {
                throw ApiException.wrong(
                        "logit_bias",
                        "logit_bias of token " + entry.getKey() + " is " + kind(bias) + ", allowed are -100..100");
            }
            try {
                biases.add(new Sampling.Bias(Integer.parseInt(entry.getKey()), (float) bias.asDouble()));
            } catch (NumberFormatException notAnId) {
                throw ApiException.wrong(
                        "logit_bias", "logit_bias names '" + entry.getKey() + "', which is no token id");
            }
        }
        return biases;
    }

    /** Without a seed, or with llama.cpp's -1, each request draws its own. */
    private static long seed(ObjectNode body) {
        JsonNode seed = body.path("seed");
        if (isGiven(seed) && (!seed.canConvertToExactIntegral() || !seed.canConvertToLong())) {
            throw ApiException.wrong("seed", "seed is " + kind(seed) + ", it must be a whole number of 64 bits");
        }
        long given = isGiven(seed) ? seed.asLong() : -1;
        return given == -1 ? new SecureRandom().nextLong() : given;
    }

    private static Sampling.Penalties penalties(ObjectNode body) {
        float repeat = number(body, "repeat_penalty", 1, 0.01, 100);
        float frequency = number(body, "frequency_penalty", 0, -2, 2);
        float presence = number(body, "presence_penalty", 0, -2, 2);
        return body.hasNonNull("repeat_last_n")
                ? new Sampling.Penalties(
                        whole(body, "repeat_last_n", 0, -1, Sampling.MAX_LAST_N), repeat, frequency, presence)
                : Sampling.Penalties.ofAnswer(repeat, frequency, presence);
    }
}
