package shoal.verticles.api.embeddings;

import java.util.List;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates Ollama's two routes. Its clients send no input to have a model loaded, and expect no vector then. */
final class OllamaEmbeddings {
    private OllamaEmbeddings() {}

    /** {@code POST /api/embed}. */
    static EmbeddingCall read(ObjectNode body, String model) {
        long begun = System.nanoTime();
        List<JobMessage.Prompt> inputs = isEmpty(body.path("input")) ? List.of() : EmbeddingFields.inputs(body);
        int dimensions = RequestFields.whole(body, "dimensions", 0, 0, Integer.MAX_VALUE);
        var request = EmbeddingFields.request(body, null, inputs, true, dimensions);
        return new EmbeddingCall("input", request, result -> {
            ObjectNode json = JsonResponses.object().put("model", model);
            ArrayNode vectors = json.putArray("embeddings");
            result.vectors()
                    .forEach(vector -> vectors.add(EmbeddingFields.numbers(EmbeddingFields.unit(vector, dimensions))));
            return json.put("total_duration", System.nanoTime() - begun)
                    .put("load_duration", 0)
                    .put("prompt_eval_count", result.tokens());
        });
    }

    /** {@code POST /api/embeddings}, the older route, whose vector is not normalised. */
    static EmbeddingCall readSingle(ObjectNode body) {
        if (body.has("input") && !body.has("prompt")) {
            throw ApiException.wrong(
                    "prompt", "prompt is missing; this route takes prompt, and /api/embed takes input");
        }
        List<JobMessage.Prompt> inputs = isEmpty(body.path("prompt"))
                ? List.of()
                : List.of(new JobMessage.Prompt.Text(RequestFields.text(body, "", "prompt")));
        return new EmbeddingCall("prompt", new JobMessage.Embed(null, inputs, true, Integer.MAX_VALUE, 0), result -> {
            float[] vector = inputs.isEmpty() ? new float[0] : result.vectors().getFirst();
            return JsonResponses.object().set("embedding", EmbeddingFields.numbers(vector));
        });
    }

    private static boolean isEmpty(JsonNode input) {
        return !RequestFields.isGiven(input)
                || (input.isString() && input.asString().isEmpty());
    }
}
