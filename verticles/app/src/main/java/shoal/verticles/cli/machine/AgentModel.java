package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import shoal.codec.base.ByteSize;
import shoal.verticles.agents.CodingAgent;
import shoal.verticles.forecast.ModelNeeds;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.Catalogue;
import tools.jackson.databind.JsonNode;

/** The model that a coding agent gets, and the context that the machines hold of it. */
record AgentModel(String name, int context) {

    /** Loads the model, since only its placement tells the context. */
    static AgentModel load(SwarmModels swarm, String name) throws IOException, InterruptedException {
        SwarmModels.note(swarm.environment(), "Loading " + name + " …");
        swarm.call("/api/generate", SwarmModels.about(name));
        return new AgentModel(name, contextIn(swarm.call("/api/show", SwarmModels.about(name))));
    }

    private static int contextIn(JsonNode shown) {
        return shown.path("model_info")
                .path(shown.at("/details/family").asString("") + ".context_length")
                .asInt(0);
    }

    /** The largest of the swarm's models that suits the agent. @throws IOException with each one's lack, and what to pull */
    static AgentModel choose(SwarmModels swarm, CodingAgent agent, SwarmStoreOption store)
            throws IOException, InterruptedException {
        var lacks = new StringBuilder();
        for (JsonNode entry : swarm.all().stream()
                .sorted(Comparator.comparingLong(each -> -each.path("size").asLong(0)))
                .toList()) {
            String name = entry.path("name").asString();
            try {
                JsonNode shown = swarm.call("/api/show", SwarmModels.about(name));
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
                "%s needs a model that is trained for tools, with a context of %,d tokens. %s%s",
                agent.program(),
                agent.leastContext,
                lacks,
                advice(swarm, store)));
    }

    private static String advice(SwarmModels swarm, SwarmStoreOption store) throws IOException, InterruptedException {
        SwarmCapacity machines = Capacities.survey(swarm.environment(), store, List.of());
        for (Catalogue.Candidate candidate : Catalogue.candidates("code")) {
            Catalogue.Entry entry = candidate.entry();
            String name = entry.name();
            // A sixth more than the file leaves each of these the room for an agent's context.
            if (swarm.named(name).isEmpty()
                    && machines.forecast(ModelNeeds.estimate(entry.size() * 7 / 6, 0, entry.type()))
                            .fits()) {
                return "shoal pull " + name + " fetches one that fits (" + ByteSize.text(entry.size()) + ").";
            }
        }
        return "Add a machine, or offer more memory (shoal config set memory).";
    }
}
