package shoal.verticles.api.embeddings;

import java.util.List;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.engine.model.Pooling;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.util.RawValue;

/** Reads and writes the fields that the embedding routes share. */
final class EmbeddingFields {
    /** OpenAI's limit, by which clients size their batches. */
    static final int MAX_INPUTS = 2048;

    private EmbeddingFields() {}

    /** Reads {@code input}: a text, a list of token ids, or a list of either. */
    static List<JobMessage.Prompt> inputs(JsonNode body) {
        JsonNode input = body.path("input");
        if (!input.isArray() || input.path(0).isNumber()) {
            return List.of(input(input, "input"));
        }
        List<JsonNode> items = boundedList(body, "input");
        return IntStream.range(0, items.size())
                .mapToObj(i -> input(items.get(i), "input[" + i + "]"))
                .toList();
    }

    private static JobMessage.Prompt input(JsonNode value, String name) {
        if (value.isArray()) {
            return new JobMessage.Prompt.Tokens(RequestFields.tokenIds(value, name));
        }
        if (!value.isString()) {
            throw ApiException.wrong(
                    name, name + " is " + RequestFields.kind(value) + ", it must be a text or a list of token ids");
        }
        return new JobMessage.Prompt.Text(value.asString());
    }

    static List<JsonNode> boundedList(JsonNode body, String name) {
        List<JsonNode> items = RequestFields.list(body, name);
        if (items.size() > MAX_INPUTS) {
            throw ApiException.wrong(
                    name,
                    name + " has " + items.size() + " entries, allowed are " + MAX_INPUTS
                            + "; send them in several requests");
        }
        return items;
    }

    /** @param truncates whether an input that is too long is cut where the body does not say */
    static JobMessage.Embed request(
            JsonNode body, @Nullable String query, List<JobMessage.Prompt> inputs, boolean truncates, int dimensions) {
        int most = RequestFields.truncateAt(body);
        if (most > 0) {
            return new JobMessage.Embed(query, inputs, true, most, dimensions);
        }
        boolean truncate =
                RequestFields.isGiven(body.path("truncate")) ? RequestFields.flag(body, "truncate") : truncates;
        return new JobMessage.Embed(query, inputs, truncate, Integer.MAX_VALUE, dimensions);
    }

    /** @param dimensions 0 for all */
    static float[] unit(float[] vector, int dimensions) {
        return Pooling.normalised(vector, dimensions == 0 ? vector.length : dimensions);
    }

    /** Formats the numbers now, on the worker, because an answer may hold millions of them. */
    static JsonNode numbers(float[] vector) {
        return JsonResponses.object()
                .rawValueNode(new RawValue(JsonMapper.shared().writeValueAsString(vector)));
    }

    static ObjectNode listWithUsage(String model, JobMessage.Embedded result) {
        ObjectNode json = JsonResponses.object().put("object", "list").put("model", model);
        json.putObject("usage").put("prompt_tokens", result.tokens()).put("total_tokens", result.tokens());
        return json;
    }
}
