package shoal.verticles.api.ollama;

import java.util.Map;
import tools.jackson.databind.node.ObjectNode;

/** How Ollama samples where neither the request nor the model says: {@code DefaultOptions} in its api/types.go. */
public final class OllamaDefaults {
    private static final Map<String, Double> FIELDS =
            Map.of("default_temperature", 0.8, "default_top_k", 40.0, "default_top_p", 0.9);

    private OllamaDefaults() {}

    /** Returns the same request. */
    public static ObjectNode addTo(ObjectNode request) {
        FIELDS.forEach((field, value) -> {
            if (!request.hasNonNull(field)) {
                request.put(field, value);
            }
        });
        return request;
    }
}
