package shoal.verticles.api.routing;

import java.util.List;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ModelName;
import shoal.codec.wire.ModelPreset;
import shoal.verticles.api.http.Replies;
import shoal.verticles.bus.Local;
import shoal.verticles.membership.SwarmModel;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * A model of the cluster. Another coordinator's card lacks the chat template; an older one's has only zeros and empty texts.
 *
 * @param file the name by which coordinators know it, in every version
 * @param accepting whether requests are taken: it is ready, or they wait for a failover
 */
public record ModelCard(String file, boolean ready, boolean accepting, Local.ModelFacts facts, ModelPreset preset)
        implements ModelName.Named {
    private static final Local.ModelFacts UNKNOWN = new Local.ModelFacts("", 0, "", "", 0, 0, 0, "", List.of());

    /** Of one of the swarm's models, of which no coordinator tells. */
    static ModelCard unloaded(SwarmModel model) {
        return new ModelCard(
                model.servedFile(), false, false, Objects.requireNonNullElse(model.facts(), UNKNOWN), model.preset());
    }

    boolean isStarting() {
        return facts.equals(UNKNOWN);
    }

    ModelCard with(ModelPreset given) {
        return new ModelCard(file, ready, accepting, facts, given);
    }

    /** The word of two coordinators as one. Only one that takes requests knows how much context its nodes hold. */
    ModelCard and(ModelCard next) {
        int context = !accepting && next.accepting && next.facts.contextLength() > 0
                ? next.facts.contextLength()
                : facts.contextLength();
        return new ModelCard(
                file,
                ready || next.ready,
                accepting || next.accepting,
                new Local.ModelFacts(
                        facts.digest(),
                        facts.sizeBytes(),
                        facts.architecture(),
                        facts.quantization(),
                        facts.layers(),
                        facts.hidden(),
                        context,
                        facts.chatTemplate(),
                        facts.capabilities()),
                preset);
    }

    @Override
    public String name() {
        return preset.names().isEmpty() ? file : preset.names().getFirst();
    }

    @Override
    public List<String> otherNames() {
        return Stream.concat(Stream.of(file), preset.names().stream()).toList();
    }

    /** Gives a request the sampling parameters of the preset that the coordinator does not apply itself. */
    public ObjectNode withDefaults(ObjectNode body) {
        preset.otherSampling().forEach((field, value) -> {
            if (!body.hasNonNull(field)) {
                body.set(
                        field,
                        value == value.longValue() ? body.numberNode(value.longValue()) : body.numberNode(value));
            }
        });
        return body;
    }

    /** Null while the coordinator has not found its model. */
    static @Nullable ModelCard of(Local.SwarmState state) {
        return state.model() == null || state.facts() == null
                ? null
                : new ModelCard(
                        state.model(),
                        state.ready(),
                        state.ready() || state.accepting(),
                        state.facts(),
                        ModelPreset.NONE);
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
                                : List.of("completion")),
                ModelPreset.NONE);
    }

    /** The entry in {@code /v1/models}. Clients look for the context length under OpenRouter's or vLLM's name. */
    public ObjectNode toJson() {
        ObjectNode entry = Replies.object()
                .put("id", name())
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

    /** Whether it has a chat template, which another coordinator's card tells only by this capability. */
    public boolean chats() {
        return !facts.chatTemplate().isEmpty() || facts.capabilities().contains("tools");
    }

    public boolean sees() {
        return facts.capabilities().contains("vision");
    }
}
