package shoal.testkit.cluster;

import java.util.BitSet;
import java.util.Collections;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.ModelParts;
import shoal.core.placement.Privacy;
import shoal.testkit.cluster.SimStreams.End;

/** One model on all machines: its layers on their disks and nodes, and its coordinators. */
final class SimModel {
    final String file;
    final SimDimensions sizes;
    final ModelParts parts;
    final RandomGenerator random;

    private final Cluster cluster;
    private final RandomGenerator delays;
    private final Map<SimHost, SimNode> nodes = new HashMap<>();
    private final Map<SimHost, SimCoordinator> coordinators = new LinkedHashMap<>();
    private final Map<SimHost, BitSet> stored = new HashMap<>();

    SimModel(
            Cluster cluster,
            String file,
            SimDimensions sizes,
            Privacy privacy,
            RandomGenerator random,
            RandomGenerator delays) {
        this.cluster = cluster;
        this.file = file;
        this.sizes = sizes;
        this.random = random;
        this.delays = delays;
        List<LayerRange> layers = IntStream.range(0, sizes.layers())
                .mapToObj(layer -> new LayerRange(layer, layer))
                .toList();
        parts = new ModelParts(
                layers, Collections.nCopies(sizes.layers(), sizes.layerBytes()), sizes.costs(layers, 0), privacy);
    }

    /** Whether it is the one that always stays, and has the scenario's features. The others come and go. */
    boolean isMain() {
        return this == cluster.model;
    }

    SimDimensions.Hardware hardware(SimHost host) {
        return sizes.machines().get(host.number);
    }

    boolean hasNode(SimHost host) {
        return hardware(host).memoryBytes() > 0;
    }

    /** What other models leave it. The main one has a memory of its own, so that its promises do not depend on them. */
    long memoryBytes(SimHost host) {
        return hardware(host).memoryBytes() - (isMain() ? 0 : cluster.models.takenBeside(this, host));
    }

    /** The layers on that machine's disk. */
    BitSet stored(SimHost host) {
        return stored.computeIfAbsent(host, _ -> new BitSet());
    }

    /** The machine's process is new, and has nothing of this model in memory. */
    void boot(SimHost host) {
        coordinators.remove(host);
        if (hasNode(host)) {
            nodes.put(host, new SimNode(host, this));
        }
    }

    /** Tells the coordinators of the machine's new node. */
    void announce(SimHost host) {
        for (SimHost other : cluster.hosts) {
            if (hasNode(host) && coordinators.containsKey(other)) {
                tell(host, other, coordinator -> coordinator.nodes.meet(host));
            }
        }
    }

    /** In a small swarm, these are all that may coordinate. */
    List<SimHost> coordinatorsKnownTo(SimHost host) {
        Set<NodeId> running =
                cluster.scenario.isOffice() && cluster.models.machines.get(host) instanceof SimModelLifecycle machine
                        ? machine.coordinatorsOf(this)
                        : null;
        return cluster.hosts.stream()
                .filter(other -> running == null ? other.spec.coordinates() : running.contains(other.id))
                .toList();
    }

    SimCoordinator addCoordinator(SimHost host) {
        var coordinator = new SimCoordinator(host, this);
        coordinators.put(host, coordinator);
        return coordinator;
    }

    void stopCoordinator(SimHost host) {
        Objects.requireNonNull(coordinators.remove(host)).stop();
    }

    SimNode node(SimHost host) {
        return Objects.requireNonNull(nodes.get(host));
    }

    @Nullable SimCoordinator coordinator(SimHost host) {
        return coordinators.get(host);
    }

    /** What comes for a coordinator that does not run is lost. */
    void at(SimHost host, Consumer<SimCoordinator> action) {
        if (coordinators.get(host) instanceof SimCoordinator coordinator) {
            action.accept(coordinator);
        }
    }

    void tell(SimHost from, SimHost to, Consumer<SimCoordinator> news) {
        End stream = open(from, to);
        stream.send(_ -> at(to, news));
        stream.close();
    }

    End open(SimHost from, SimHost to) {
        return cluster.streams.open(from, to, delays);
    }

    <T> void ask(SimHost from, SimHost to, Consumer<Consumer<T>> answer, Consumer<@Nullable T> reply) {
        SimStreams.ask(open(from, to), answer, reply);
    }

    /** As {@code prefix.minTokens}. */
    int leastKept() {
        return sizes.isReal()
                ? 1024
                : isMain() && cluster.scenario.has(Scenario.Trait.PREFIXES) ? 0 : Integer.MAX_VALUE;
    }
}
