package shoal.verticles.api.ollama;

import java.math.BigDecimal;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashMap;
import java.util.StringJoiner;
import java.util.stream.Stream;
import shoal.codec.base.ModelName;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.lifecycle.ModelCard;
import shoal.core.lifecycle.ModelState;
import shoal.core.models.ModelFacts;
import shoal.verticles.api.http.JsonResponses;
import shoal.verticles.api.routing.ClusterStateView;
import shoal.verticles.hub.ModelfileCodec;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.node.StringNode;

/** Describes models as Ollama does. */
record OllamaModels(ClusterStateView clusterView) {
    /** A role knows no date of its file, and never unloads it. Clients need both fields to be dates. */
    private static final String MODIFIED =
            Instant.now().truncatedTo(ChronoUnit.SECONDS).toString();

    private static final String NEVER = "2200-01-01T00:00:00Z";

    /** Continue takes this word in a template as the sign of fill-in-the-middle. As a comment, it changes no prompt. */
    private static final String FILLS_GAPS = "{# fills in the middle: .Suffix #}";

    ObjectNode tags(ClusterState swarm) {
        return listing(swarm.models().stream().map(this::entry));
    }

    ObjectNode running(ClusterState swarm) {
        var expiries = new HashMap<String, String>();
        for (ModelState load : swarm.loads()) {
            if (load.phase() == ModelState.Phase.LOADED || load.phase() == ModelState.Phase.LEAVING) {
                String expiry = load.expiresIn() instanceof Duration left
                        ? Instant.now()
                                .plus(left)
                                .truncatedTo(ChronoUnit.SECONDS)
                                .toString()
                        : NEVER;
                clusterView.namesOf(swarm, load).forEach(model -> expiries.put(model.servedFile(), expiry));
            }
        }
        return listing(swarm.models().stream()
                .filter(card ->
                        swarm.hasSteward() && clusterView.stored(card.file()).isPresent()
                                ? expiries.containsKey(card.file())
                                : card.ready())
                .map(card -> entry(card)
                        .put("expires_at", expiries.getOrDefault(card.file(), NEVER))
                        .put(
                                "size_vram",
                                swarm.cardsOf(swarm.loadedAs(card.file()))
                                        .mapToLong(CoordinatorStatus::gpuBytes)
                                        .max()
                                        .orElse(0))
                        .put("context_length", card.facts().contextLength())));
    }

    ObjectNode show(ModelCard card) {
        ModelFacts facts = card.facts();
        String family = facts.architecture();
        ObjectNode json = entry(card)
                .put("modelfile", ModelfileCodec.write(ModelName.tagged(card.name()), card.preset()))
                .put("parameters", parameters(card))
                .put(
                        "template",
                        (facts.capabilities().contains("insert")
                                                && !facts.chatTemplate().contains(".Suffix")
                                        ? FILLS_GAPS
                                        : "")
                                + facts.chatTemplate());
        if (!card.preset().system().isEmpty()) {
            json.put("system", card.preset().system());
        }
        card.preset()
                .messages()
                .forEach(message -> json.withArrayProperty("messages")
                        .addObject()
                        .put("role", message.role())
                        .put("content", message.content()));
        json.putObject("model_info")
                .put("general.architecture", family)
                .put("general.basename", card.name())
                .put(family + ".context_length", facts.contextLength())
                .put(family + ".block_count", facts.layers())
                .put(family + ".embedding_length", facts.hidden());
        return json;
    }

    /** One a line, as in a Modelfile. */
    private String parameters(ModelCard card) {
        var lines = new StringJoiner("\n");
        if (!card.preset().parameters().containsKey("num_ctx")) {
            lines.add("num_ctx " + card.facts().contextLength());
        }
        clusterView
                .presetOf(card)
                .parameters()
                .forEach((name, value) -> lines.add(name + " "
                        + BigDecimal.valueOf(value).stripTrailingZeros().toPlainString()));
        card.preset().stop().forEach(text -> lines.add("stop " + StringNode.valueOf(text)));
        return lines.toString();
    }

    private static ObjectNode listing(Stream<ObjectNode> entries) {
        ObjectNode json = JsonResponses.object();
        entries.forEach(json.putArray("models")::add);
        return json;
    }

    private ObjectNode entry(ModelCard card) {
        ModelFacts facts = card.facts();
        ObjectNode entry = JsonResponses.object()
                .put("name", ModelName.tagged(card.name()))
                .put("model", ModelName.tagged(card.name()))
                .put(
                        "modified_at",
                        clusterView
                                .stored(card.file())
                                .map(model -> model.modified()
                                        .truncatedTo(ChronoUnit.SECONDS)
                                        .toString())
                                .orElse(MODIFIED))
                .put("size", facts.sizeBytes())
                .put("digest", facts.digest());
        entry.putObject("details")
                .put("parent_model", "")
                .put("format", "gguf")
                .put("family", facts.architecture())
                .put("parameter_size", "")
                .put("quantization_level", facts.quantization())
                .putArray("families")
                .add(facts.architecture());
        card.trainedFor().forEach(entry.putArray("capabilities")::add);
        return entry;
    }
}
