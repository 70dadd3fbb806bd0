package shoal.verticles.forecast;

import java.util.Comparator;
import java.util.List;
import shoal.codec.gguf.GgmlType;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;

/**
 * The machines that a prediction is for: the members of the swarm that runs here, or else this machine alone.
 *
 * @param absent the names of members that compute, but have not answered
 */
public record SwarmCapacity(List<MachineCapacity> machines, List<String> absent) {
    /** What sampling, scheduling and streaming add to each token, as measured with three small models. */
    public static final double TOKEN_SECONDS = 0.005;

    /** The order that has each machine measure its speed for these models. */
    public static Order.Capacities order(List<ModelRequirements> models) {
        return new Order.Capacities(
                ModelRequirements.types(models).stream().map(GgmlType::name).toList());
    }

    /** Reads the answer to an {@link #order}. */
    public static SwarmCapacity of(Reply.Capacities told) {
        return new SwarmCapacity(
                told.machines().stream()
                        .map(MachineCapacity::of)
                        .sorted(Comparator.comparing(MachineCapacity::name))
                        .toList(),
                told.absent().stream().sorted().toList());
    }

    /** The bytes of that model that an answer passes in a second, with all that a machine does between two tokens. */
    public double speed(MachineCapacity machine, ModelRequirements model) {
        double kernels = speed(machine, model.type())
                / machine.gpu().slowdown(Math.min(model.memoryBytes(), machine.memoryBytes()));
        return model.tokenBytes() == 0 ? kernels : model.tokenBytes() / (model.tokenBytes() / kernels + TOKEN_SECONDS);
    }

    /** Bytes per second. A machine that has told none counts as the slowest that has; 0 if none has. */
    public double speed(MachineCapacity machine, GgmlType type) {
        return machine.speeds().get(type) instanceof Long own
                ? own
                : machines.stream()
                        .mapToLong(each -> each.speeds().getOrDefault(type, 0L))
                        .filter(speed -> speed > 0)
                        .min()
                        .orElse(0);
    }

    public PlacementForecast forecast(ModelRequirements model) {
        return PlacementForecast.of(model, this);
    }

    /** About the longest request that these machines would answer; 0 if that is not known. */
    public int longestContext(ModelCatalogue.Entry model) {
        return model.context() instanceof ModelCatalogue.Context own
                ? ModelRequirements.of(model)
                        .withCache(own.bytesPerToken())
                        .longestContext(
                                machines.stream()
                                        .map(MachineCapacity::memoryBytes)
                                        .toList(),
                                own.tokens())
                : 0;
    }
}
