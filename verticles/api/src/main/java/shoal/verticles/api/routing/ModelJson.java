package shoal.verticles.api.routing;

import java.util.List;
import shoal.codec.wire.CoordinatorState;
import shoal.codec.wire.ModelPreset;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelCard;
import shoal.core.member.Member;
import shoal.core.models.ModelFacts;
import shoal.verticles.api.http.JsonResponses;
import tools.jackson.databind.node.ObjectNode;

/** A model in the JSON of the HTTP APIs. */
public final class ModelJson {
    private ModelJson() {}

    /** The entry in {@code /v1/models}. Clients look for the context length under OpenRouter's or vLLM's name. */
    public static ObjectNode entry(ModelCard model) {
        ModelFacts facts = model.facts();
        ObjectNode entry = JsonResponses.object()
                .put("id", model.name())
                .put("object", "model")
                .put("created", 0)
                .put("owned_by", "shoal")
                .put("ready", model.ready());
        if (model.accepting() && !model.ready()) {
            entry.put("accepting", true);
        }
        facts.capabilities().forEach(entry.putArray("capabilities")::add);
        if (model.preset().parameters().get("num_ctx") instanceof Double window) {
            entry.put("num_ctx", window.intValue());
        }
        model.trainedFor().forEach(entry.putArray("trained_for")::add);
        if (model.sees()) {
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

    public static ObjectNode list(List<ModelCard> models) {
        ObjectNode list = JsonResponses.object().put("object", "list");
        list.putArray("data").addAll(models.stream().map(ModelJson::entry).toList());
        return list;
    }

    /** The list for a role that polls this one: its own coordinators' models, and how they are. */
    public static ObjectNode listForPoll(ClusterState here) {
        ObjectNode list = list(here.running());
        ObjectNode self = list.putObject("coordinator")
                .put(
                        "name",
                        here.inventory().member(here.self()).map(Member::name).orElse(""));
        here.cards().stream().limit(1).forEach(card -> describe(self, card));
        list.path("data")
                .forEach(entry ->
                        here.cardsOf(entry.path("id").asString()).forEach(card -> describe((ObjectNode) entry, card)));
        return list;
    }

    private static void describe(ObjectNode json, CoordinatorStatus card) {
        json.put("leads", card.leads())
                .put("reason", card.trouble())
                .put("taking_over", card.duty() == CoordinatorState.TAKING_OVER);
    }

    /** Gives a request the sampling parameters of the preset that the coordinator does not apply itself. */
    public static ObjectNode withDefaults(ModelPreset preset, ObjectNode body) {
        preset.otherSampling().forEach((field, value) -> {
            if (!body.hasNonNull(field)) {
                body.set(
                        field,
                        value == value.longValue() ? body.numberNode(value.longValue()) : body.numberNode(value));
            }
        });
        return body;
    }
}
