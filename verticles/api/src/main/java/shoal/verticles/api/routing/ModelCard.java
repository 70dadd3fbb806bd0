package shoal.verticles.api.routing;

import java.util.List;
import java.util.Locale;
import org.jspecify.annotations.Nullable;
import shoal.verticles.api.http.Replies;
import shoal.verticles.bus.Local;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A model of the cluster. Another coordinator's card lacks the chat template; an older one's has only zeros and empty texts.
 *
 * @param accepting whether requests are taken: it is ready, or they wait for a failover
 */
public record ModelCard(String name, boolean ready, boolean accepting, Local.ModelFacts facts) {
    /** Null while the coordinator has not found its model. */
    static @Nullable ModelCard of(Local.SwarmState state) {
        return state.model() == null || state.facts() == null
                ? null
                : new ModelCard(state.model(), state.ready(), state.ready() || state.accepting(), state.facts());
    }

    /** Reads what {@link #toJson} wrote. */
    static ModelCard of(JsonNode entry) {
        JsonNode meta = entry.path("meta");
        return new ModelCard(
                entry.path("id").asString(""),
                entry.path("ready").asBoolean(false),
                entry.path("ready").asBoolean(false) || entry.path("accepting").asBoolean(false),
                new Local.ModelFacts(
                        meta.path("digest").asString(""),
                        meta.path("size").asLong(0),
                        meta.path("architecture").asString(""),
                        meta.path("quantization").asString(""),
                        meta.path("n_layer").asInt(0),
                        meta.path("n_embd").asInt(0),
                        entry.path("context_length").asInt(0),
                        "",
                        entry.has("capabilities")
                                ? entry.path("capabilities")
                                        .valueStream()
                                        .map(each -> each.asString(""))
                                        .toList()
                                : List.of("completion")));
    }

    /** The entry in {@code /v1/models}. Clients look for the context length under OpenRouter's or vLLM's name. */
    public ObjectNode toJson() {
        ObjectNode entry = Replies.object()
                .put("id", name)
                .put("object", "model")
                .put("created", 0)
                .put("owned_by", "shoal")
                .put("ready", ready);
        if (accepting && !ready) {
            entry.put("accepting", true);
        }
        facts.capabilities().forEach(entry.putArray("capabilities")::add);
        if (sees()) {
            entry.putObject("architecture")
                    .putArray("input_modalities")
                    .add("text")
                    .add("image");
        }
        if (facts.contextLength() > 0) {
            entry.put("context_length", facts.contextLength()).put("max_model_len", facts.contextLength());
            entry.putObject("meta")
                    .put("digest", facts.digest())
                    .put("size", facts.sizeBytes())
                    .put("architecture", facts.architecture())
                    .put("quantization", facts.quantization())
                    .put("n_layer", facts.layers())
                    .put("n_embd", facts.hidden());
        }
        return entry;
    }

    public boolean sees() {
        return facts.capabilities().contains("vision");
    }

    /** Whether a name means this model, apart from letter case, the hub's owner, {@code :latest}, the file's ending and its type. */
    boolean resembles(String asked) {
        String own = plain(name);
        String wanted = plain(asked);
        return own.startsWith(wanted) && own.substring(wanted.length()).matches("([-._](i?q\\d\\w*|b?f16|f32|mxfp4))?");
    }

    private static String plain(String name) {
        return name.substring(name.lastIndexOf('/') + 1)
                .toLowerCase(Locale.ROOT)
                .replaceAll("[.-]gguf|:latest$", "")
                .replace(':', '-');
    }
}
