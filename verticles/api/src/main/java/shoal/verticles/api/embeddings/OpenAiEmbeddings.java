package shoal.verticles.api.embeddings;

import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Base64;
import java.util.List;
import shoal.verticles.api.http.ApiException;
import shoal.verticles.api.http.RequestFields;
import shoal.verticles.bus.JobMessage;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Translates {@code POST /v1/embeddings}. */
final class OpenAiEmbeddings {
    private OpenAiEmbeddings() {}

    static EmbeddingCall read(ObjectNode body, String model) {
        List<JobMessage.Prompt> inputs = EmbeddingFields.inputs(body);
        if (inputs.isEmpty()) {
            throw ApiException.wrong("input", "input is an empty list; give at least one text");
        }
        int dimensions = RequestFields.whole(body, "dimensions", 0, 1, Integer.MAX_VALUE);
        boolean base64 = isBase64(body.path("encoding_format"));
        var request = EmbeddingFields.request(body, null, inputs, false, dimensions);
        return new EmbeddingCall("input", request, result -> {
            ObjectNode json = EmbeddingFields.listWithUsage(model, result);
            ArrayNode data = json.putArray("data");
            for (int i = 0; i < inputs.size(); i++) {
                float[] vector = EmbeddingFields.unit(result.vectors().get(i), dimensions);
                data.addObject()
                        .put("object", "embedding")
                        .put("index", i)
                        .set("embedding", base64 ? json.stringNode(base64(vector)) : EmbeddingFields.numbers(vector));
            }
            return json;
        });
    }

    private static boolean isBase64(JsonNode format) {
        return switch (RequestFields.isGiven(format) ? format.asString("") : "float") {
            case "float" -> false;
            case "base64" -> true;
            default ->
                throw ApiException.wrong(
                        "encoding_format",
                        "encoding_format is " + RequestFields.kind(format) + ", allowed are float and base64");
        };
    }

    private static String base64(float[] vector) {
        ByteBuffer bytes = ByteBuffer.allocate(vector.length * Float.BYTES).order(ByteOrder.LITTLE_ENDIAN);
        bytes.asFloatBuffer().put(vector);
        return Base64.getEncoder().encodeToString(bytes.array());
    }
}
