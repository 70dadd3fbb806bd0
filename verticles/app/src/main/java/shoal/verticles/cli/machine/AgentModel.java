package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import shoal.codec.base.ByteSize;
import shoal.verticles.agents.CodingAgent;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.ModelCatalogue;
import tools.jackson.databind.JsonNode;

/** The model that a coding agent gets, and the context that the machines hold of it. */
record AgentModel(String name, int context) {

    /** Loads the model, since only its placement tells the context. */
    static AgentModel load(ModelApiClient swarm, String name) throws IOException, InterruptedException {
        ModelApiClient.note(swarm.environment(), "Loading " + name + " …");
        swarm.call("/api/generate", ModelApiClient.about(name));
        return new AgentModel(name, contextIn(swarm.call("/api/show", ModelApiClient.about(name))));
    }

    private static int contextIn(JsonNode shown) {
        return shown.path("model_info")
                .path(shown.at("/details/family").asString("") + ".context_length")
                .asInt(0);
    }

    /** The largest of the swarm's models that suits the agent. @throws IOException with each one's lack, and what to pull */
    static AgentModel choose(ModelApiClient swarm, CodingAgent agent, SwarmStoreOption store)
            throws IOException, InterruptedException {
        var lacks = new StringBuilder();
        for (JsonNode entry : swarm.all().stream()
                .sorted(Comparator.comparingLong(each -> -each.path("size").asLong(0)))
                .toList()) {
            String name = entry.path("name").asString();
            try {
                JsonNode shown = swarm.call("/api/show", ModelApiClient.about(name));
                if (shown.path("capabilities")
                        .valueStream()
                        .noneMatch(each -> each.asString().equals("tools"))) {
                    lacks.append(name).append(" is not trained for tools. ");
                    continue;
                }
                AgentModel model = contextIn(shown) < agent.leastContext
                        ? new AgentModel(name, contextIn(shown))
                        : load(swarm, name);
                if (model.context >= agent.leastContext) {
                    return model;
                }
                lacks.append(String.format(Locale.ROOT, "%s has room for %,d tokens. ", name, model.context));
            } catch (IOException unusable) {
                lacks.append(name)
                        .append(": ")
                        .append(String.valueOf(unusable.getMessage()).replaceFirst("\\.?$", ". "));
            }
        }
        throw new IOException(String.format(
                Locale.ROOT,
                "%s needs a model that is trained for tools, with a context of %,d tokens. %s%s%s",
                agent.program(),
                agent.leastContext,
                lacks,
                advice(swarm, agent, store),
                lacks.isEmpty() ? "" : " --model NAME takes any model."));
    }

    private static String advice(ModelApiClient swarm, CodingAgent agent, SwarmStoreOption store)
            throws IOException, InterruptedException {
        // Speeds are left out, since a quick model that is too small for an agent is of no use here.
        SwarmCapacity machines = Capacities.survey(swarm.environment(), store, List.of());
        List<ModelCatalogue.Entry> fitting = ModelCatalogue.candidates("code").stream()
                .map(ModelCatalogue.Candidate::entry)
                .filter(entry -> machines.longestContext(entry) >= agent.leastContext)
                .toList();
        for (ModelCatalogue.Entry entry : fitting) {
            // Unless the context is set, a placement gives up no speed for it.
            if (swarm.named(entry.name()).isPresent()) {
                return "shoal config set context " + agent.leastContext + " makes the room for " + entry.name() + ".";
            }
        }
        return fitting.stream()
                .map(entry ->
                        "shoal pull " + entry.name() + " fetches one that fits (" + ByteSize.text(entry.size()) + ").")
                .findFirst()
                .orElse("Add a machine, or offer more memory (shoal config set memory).");
    }
}
