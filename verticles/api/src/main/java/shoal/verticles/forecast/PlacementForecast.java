package shoal.verticles.forecast;

import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.ToLongFunction;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.ContextFitting;
import shoal.core.placement.PlacementPlanner;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * Where the planner would put a model, and how fast one answer would be.
 *
 * @param machines empty if it does not fit, or may not
 * @param missingBytes 0 if it fits, or may
 * @param shortContext the longest sequence, if the machines hold less than was asked for; else 0
 * @param tokensPerSecond 0 if it does not fit, generates no text, or no speed is known
 */
public record PlacementForecast(List<String> machines, long missingBytes, int shortContext, double tokensPerSecond) {
    private static final NodeId ASKER = id("");

    static PlacementForecast of(ModelRequirements model, SwarmCapacity swarm) {
        Map<NodeId, MachineCapacity> machines = new HashMap<>();
        swarm.machines().forEach(machine -> machines.put(id("member " + machine.name()), machine));
        ToLongFunction<NodeId> distance =
                id -> machines.get(id) instanceof MachineCapacity machine ? machine.roundTripNanos() / 2 : 0;
        var question = new PlacementPlanner.Question(
                model.parts().stream().map(LayerWeights.Part::memoryBytes).toList(),
                machines.entrySet().stream()
                        .map(each -> candidate(each.getKey(), each.getValue(), model, swarm))
                        .toList(),
                ASKER,
                (from, to) -> from.equals(to)
                        ? 0
                        : Math.max(1, Math.max(distance.applyAsLong(from), distance.applyAsLong(to))),
                1,
                false,
                model.costs());
        ContextFitting.Fit fit;
        try {
            fit = ContextFitting.dense(List.of(new ContextFitting.Cut(model.parts(), question)))
                    .place();
        } catch (PlacementPlanner.NoPlacementException refusal) {
            return new PlacementForecast(
                    List.of(), machines.isEmpty() ? model.memoryBytes() : refusal.missingBytes(), 0, 0);
        }
        int shortContext = fit.context() < model.costs().positions() ? fit.context() : 0;
        if (shortContext > 0 && model.isEstimate()) {
            return new PlacementForecast(
                    List.of(), 0, 0, 0); // The room for the usual context is all that covers the estimate's error.
        }
        return new PlacementForecast(
                fit.plan().runs().stream()
                        .map(run ->
                                Objects.requireNonNull(machines.get(run.node())).name())
                        .distinct()
                        .sorted()
                        .toList(),
                0,
                shortContext,
                question.candidates().getFirst().partNanos().isEmpty()
                        ? 0
                        : 1 / (fit.plan().tokenNanos() / 1e9 + SwarmCapacity.TOKEN_SECONDS));
    }

    private static PlacementPlanner.Candidate candidate(
            NodeId id, MachineCapacity machine, ModelRequirements model, SwarmCapacity swarm) {
        double speed = swarm.speed(machine, model.type());
        // A token passes only some of a mixture's experts.
        double read = (double) model.tokenBytes()
                / Math.max(
                        1,
                        model.parts().stream()
                                .mapToLong(LayerWeights.Part::tokenBytes)
                                .sum());
        return new PlacementPlanner.Candidate(
                id,
                machine.memoryBytes(),
                Set.of(),
                null,
                speed == 0 || read == 0
                        ? List.of()
                        : model.parts().stream()
                                .map(part -> Math.min(
                                        Long.MAX_VALUE / 1_000_000, Math.round(1e9 * read * part.tokenBytes() / speed)))
                                .toList(),
                PlacementPlanner.Doubt.NONE,
                machine.gpu());
    }

    static NodeId id(String name) {
        return new NodeId(Hash256.sha256(name.getBytes(StandardCharsets.UTF_8)));
    }

    public boolean fits() {
        return !machines.isEmpty();
    }

    public String where() {
        if (!fits()) {
            return missingBytes == 0
                    ? "may fit, with a short context"
                    : "needs " + ByteSize.text(missingBytes) + " more memory";
        }
        return "fits on " + String.join(" + ", machines) + (machines.size() == 1 ? " alone" : "")
                + (shortContext == 0 ? "" : String.format(Locale.ROOT, " with a context of %,d tokens", shortContext));
    }

    /** Empty if there is none. */
    public String speed() {
        return tokensPerSecond == 0
                ? ""
                : String.format(
                        Locale.ROOT,
                        tokensPerSecond < 3 ? "about %.1f tokens/s" : "about %.0f tokens/s",
                        tokensPerSecond);
    }

    public ObjectNode toJson() {
        ObjectNode json =
                JsonMapper.shared().createObjectNode().put("fits", fits()).put("missing_bytes", missingBytes);
        machines.forEach(json.putArray("machines")::add);
        if (shortContext > 0) {
            json.put("context", shortContext);
        }
        return tokensPerSecond == 0
                ? json.putNull("tokens_per_second")
                : json.put("tokens_per_second", Math.round(100 * tokensPerSecond) / 100.0);
    }
}
