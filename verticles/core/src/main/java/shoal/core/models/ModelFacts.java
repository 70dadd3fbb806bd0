package shoal.core.models;

import java.util.List;

/**
 * What clients are told about a model.
 *
 * @param digest the pieces root of its file, in hex
 * @param contextLength as it is served, which the profile may shorten
 * @param chatTemplate its source; empty if the model has none
 * @param capabilities by Ollama's names: completion, insert, tools, thinking, embedding; and rerank
 */
public record ModelFacts(
        String digest,
        long sizeBytes,
        String architecture,
        String quantization,
        int layers,
        int hidden,
        int contextLength,
        String chatTemplate,
        List<String> capabilities) {
    public static final ModelFacts UNKNOWN = new ModelFacts("", 0, "", "", 0, 0, 0, "", List.of());

    public ModelFacts with(int context, String template) {
        return new ModelFacts(
                digest, sizeBytes, architecture, quantization, layers, hidden, context, template, capabilities);
    }
}
