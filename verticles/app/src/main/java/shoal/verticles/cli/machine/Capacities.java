package shoal.verticles.cli.machine;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import shoal.bridge.cpu.Cores;
import shoal.codec.gguf.GgmlType;
import shoal.verticles.cli.common.ConsoleLog;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.config.Profile;
import shoal.verticles.environment.Environment;
import shoal.verticles.forecast.MachineCapacity;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.inferencestage.SpeedProbe;
import shoal.verticles.inferencestage.StageRegistry;
import shoal.verticles.machine.settings.SavedSettings;

/** Finds the machines that a command predicts for: the members of the swarm that runs here, or else this machine alone. */
public final class Capacities {
    private static final String LONE = "this machine";

    private Capacities() {}

    /** Has each machine measure its speed for these models. Absent members are named on standard error. */
    public static SwarmCapacity survey(Environment environment, SwarmStoreOption store, List<ModelRequirements> models)
            throws IOException {
        MachineStore machine = store.findIfAny().orElse(null);
        if (machine == null || !machine.isRunning()) {
            var keys = environment.profileReader();
            SavedSettings.read(machine == null ? store.root() : machine.path()).applyTo(keys);
            return alone(environment, keys.read().compute(), ModelRequirements.types(models));
        }
        SwarmCapacity swarm = SwarmCapacity.of(machine.give(SwarmCapacity.order(models)));
        if (!swarm.absent().isEmpty()) {
            environment.note("Not counted, because they are off or have another version of Shoal: "
                    + String.join(", ", swarm.absent()));
        }
        return swarm;
    }

    public static SwarmCapacity alone(Environment environment, Profile.Compute compute, Set<GgmlType> types) {
        VectorModule.requireFor(compute.kernels());
        ConsoleLog.onlyWarnings(environment, StageRegistry.class.getName());
        try (var host = new StageRegistry(compute, null)) {
            Map<GgmlType, Long> speeds =
                    types.stream().collect(Collectors.toMap(type -> type, new SpeedProbe(host)::bytesPerSecond));
            int cores = Cores.count();
            return new SwarmCapacity(
                    List.of(new MachineCapacity(
                            LONE, "", host.memoryBytes(), cores, compute.threadCount(), speeds, 0, host.offloading())),
                    List.of());
        }
    }
}
