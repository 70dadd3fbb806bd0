package shoal.verticles.coordinator.status;

import io.vertx.core.Future;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.wire.Availability;
import shoal.codec.wire.Role;
import shoal.core.dht.DhtKeys;
import shoal.core.lifecycle.ClusterState;
import shoal.core.lifecycle.CoordinatorStatus;
import shoal.core.placement.NodeSpeeds;
import shoal.core.serving.Pipeline;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.DhtMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.coordinator.model.ServedModel;
import shoal.verticles.coordinator.nodes.CapabilityClient;
import shoal.verticles.coordinator.nodes.HeartbeatMonitor;
import shoal.verticles.coordinator.nodes.NodeCommandClient;
import shoal.verticles.coordinator.nodes.NodeDiscovery;
import shoal.verticles.coordinator.placement.PlacementService;

/**
 * Lists the machines, and what each does now. A lost one is not shown. A node that is too busy to answer, but not lost, is shown
 * as it was last heard of; any other machine that does not answer is not shown.
 */
public final class SwarmStatus {
    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    /** However many pages are open, a slow machine is asked only so often. A later status shows its late reply. */
    private static final Duration ASK_TIMEOUT = Duration.ofSeconds(5);

    private final CommandBus bus;
    private final CapabilityClient capabilities;
    private final Profile profile;
    private final NodeId self;
    private final NodeDiscovery members;
    private final HeartbeatMonitor watch;
    private final Supplier<@Nullable ServedModel> model;
    private final Supplier<@Nullable Pipeline> pipeline;
    private final Supplier<List<StatusMessage.GroupState>> groups;
    private final Supplier<@Nullable NodeSpeeds> speeds;
    private final Map<NodeId, Result.Capabilities> lastHeard = new HashMap<>();
    private DhtMessage.ProvidersFound listed = new DhtMessage.ProvidersFound(List.of());

    public SwarmStatus(
            CommandBus bus,
            NodeCommandClient commands,
            Profile profile,
            NodeId self,
            NodeDiscovery members,
            HeartbeatMonitor watch,
            Supplier<@Nullable ServedModel> model,
            Supplier<@Nullable Pipeline> pipeline,
            Supplier<List<StatusMessage.GroupState>> groups,
            Supplier<@Nullable NodeSpeeds> speeds) {
        this.speeds = speeds;
        this.bus = bus;
        capabilities = new CapabilityClient(commands, ASK_TIMEOUT);
        this.profile = profile;
        this.self = self;
        this.members = members;
        this.watch = watch;
        this.pipeline = pipeline;
        this.model = model;
        this.groups = groups;
    }

    /** Asks every machine that is known to be on; takes two seconds at most. */
    Future<List<StatusMessage.NodeState>> machines() {
        return bus.clusterState(false)
                .compose(swarm -> swarm.hasSteward() ? Future.succeededFuture(present(swarm)) : lookUp())
                .compose(others -> {
                    var ids = new TreeSet<>(members.ids());
                    ids.addAll(others);
                    ids.add(self);
                    ids.removeIf(watch::isLost);
                    lastHeard.keySet().retainAll(ids);
                    List<Future<?>> asking =
                            ids.stream().<Future<?>>map(this::ask).toList();
                    return Future.all(asking).transform(_ -> {
                        var states = new ArrayList<StatusMessage.NodeState>();
                        for (NodeId id : ids) {
                            Result.Capabilities machine = lastHeard.get(id);
                            if (machine != null && !watch.isLost(id)) {
                                states.add(stateOf(machine));
                            }
                        }
                        states.sort(Comparator.comparing(StatusMessage.NodeState::role)
                                .thenComparing(StatusMessage.NodeState::node));
                        return Future.succeededFuture(states);
                    });
                });
    }

    private Future<?> ask(NodeId id) {
        return CapabilityClient.waitFor(capabilities.ask(id).onSuccess(machine -> lastHeard.put(id, machine)), TIMEOUT)
                .onSuccess(hasReplied -> {
                    if (!hasReplied) {
                        silent(id);
                    }
                });
    }

    private static List<NodeId> present(ClusterState swarm) {
        Stream<NodeId> on =
                swarm.machines().keySet().stream().filter(id -> swarm.presence(id) == ClusterState.Presence.ON);
        return Stream.concat(on, swarm.cards().stream().map(CoordinatorStatus::coordinator))
                .toList();
    }

    /** Roles are listed in the DHT. A lookup waits long for one that has just died, which is when people look here. */
    private Future<List<NodeId>> lookUp() {
        return bus.ask(
                        BusAddresses.FIND_PROVIDERS,
                        new DhtMessage.FindProviders(
                                DhtKeys.cluster(profile.cluster().name())))
                .onSuccess(found -> listed = found)
                .timeout(TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)
                .otherwise(_ -> listed)
                .map(found -> found.records().stream()
                        .map(signed -> signed.record().provider().id())
                        .toList());
    }

    /** Counts the known nodes by state. It asks no machine, so a spare and an idle node both count as available. */
    Map<String, Integer> nodeCounts() {
        var counts = new TreeMap<>(
                Map.of("serving", 0, "helping", 0, "available", 0, "leaving", 0, "resting", 0, "barred", 0));
        Pipeline through = pipeline.get();
        for (NodeId node : members.ids()) {
            if (!watch.isLost(node)) {
                counts.merge(
                        state(
                                node,
                                through != null && through.runsOn(node)
                                        ? "serving"
                                        : helps(node) ? "helping" : "available"),
                        1,
                        Integer::sum);
            }
        }
        return counts;
    }

    private boolean helps(NodeId node) {
        return groups.get().stream()
                .flatMap(group -> group.members().stream())
                .anyMatch(member ->
                        member.node().equals(node) && member.part() != StatusMessage.GroupMember.Part.UNLINKED);
    }

    private String state(NodeId node, String whileWorking) {
        Availability availability = watch.availability(node);
        return members.isBarred(node)
                ? "barred"
                : availability == Availability.WORKING ? whileWorking : availability.text();
    }

    private void silent(NodeId id) {
        Result.Capabilities known = members.get(id);
        if (known == null) {
            lastHeard.remove(id);
        } else {
            lastHeard.putIfAbsent(id, known);
        }
    }

    private StatusMessage.NodeState stateOf(Result.Capabilities machine) {
        Pipeline through = pipeline.get();
        boolean serves = through != null && through.runsOn(machine.node());
        List<LayerRange> layers = Stream.concat(
                        machine.loaded().stream().filter(this::isOfModel).map(Result.LoadedShard::layers),
                        through == null ? Stream.of() : through.rangesOf(machine.node()))
                .distinct()
                .sorted()
                .toList();
        String state = machine.role().equals(Role.NODE.text())
                ? state(
                        machine.node(),
                        serves ? "serving" : helps(machine.node()) ? "helping" : layers.isEmpty() ? "idle" : "standby")
                : "ready";
        return new StatusMessage.NodeState(
                machine.node(),
                machine.pid(),
                machine.role(),
                layers,
                through != null && serves ? through.epoch() : null,
                state,
                machine.kernels(),
                machine.contact().endpoints().getFirst().host(),
                machine.cores(),
                machine.name(),
                through == null ? List.of() : through.rangesOf(machine.node()).toList(),
                machine.links(),
                new StatusMessage.NodeResources(
                        machine.memoryBytes(),
                        // Each stage counts the context that it could have alone, and all share that room.
                        Math.min(
                                machine.memoryBytes(),
                                machine.loaded().stream()
                                        .mapToLong(Result.LoadedShard::memoryBytes)
                                        .sum()),
                        model.get() instanceof ServedModel known
                                ? PlacementService.tokensPerSecond(
                                        known, machine, helps(machine.node()) ? null : speeds.get())
                                : 0,
                        machine.onBattery(),
                        machine.inUse()));
    }

    private boolean isOfModel(Result.LoadedShard loaded) {
        return !(model.get() instanceof ServedModel known)
                || known.manifest().shards().stream()
                        .anyMatch(shard -> shard.piecesRoot().equals(loaded.piecesRoot()));
    }
}
