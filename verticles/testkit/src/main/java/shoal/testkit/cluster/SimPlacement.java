package shoal.testkit.cluster;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.BiConsumer;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.LivenessFrame;
import shoal.core.failover.LeaderElection;
import shoal.core.failover.Liveness;
import shoal.core.lifecycle.LifecycleEffect;
import shoal.core.placement.Member;
import shoal.core.placement.PlacementEffect;
import shoal.core.placement.PlacementInput;
import shoal.core.serving.CoordinatorInput;
import shoal.core.serving.EngineInput;

/** A simulated coordinator's dealings with nodes: it finds and watches them, and carries out plans and loads. */
final class SimPlacement implements SimHeartbeat.Listener {
    final Map<SimHost, SimHeartbeat> watched = new LinkedHashMap<>();

    private final SimHost host;
    private final Cluster cluster;
    private final SimModel model;
    private final SimCoordinator coordinator;
    private final Map<SimHost, Member> known = new LinkedHashMap<>();
    private final Set<SimHost> asking = new HashSet<>();
    private final Set<SimHost> expected = new HashSet<>();
    private final Set<SimHost> banned = new HashSet<>();

    /** The loads and questions that end when their node is lost. */
    private final Map<Runnable, SimHost> pending = new LinkedHashMap<>();

    private Set<NodeId> close = Set.of();

    SimPlacement(SimHost host, SimCoordinator coordinator) {
        this.host = host;
        this.coordinator = coordinator;
        cluster = host.cluster;
        model = coordinator.model;
    }

    void start() {
        if (!coordinator.hasEnded()) {
            discover();
            host.process().after(10_000, this::start);
        }
    }

    void expect(List<NodeId> machines) {
        machines.stream().map(cluster::host).filter(model::hasNode).forEach(this::meet);
        expected.addAll(asking);
    }

    /** Whether the machines that were on at its start have answered or failed to. */
    boolean hasMet() {
        return expected.isEmpty();
    }

    void stop() {
        watched.values().forEach(SimHeartbeat::stop);
    }

    /** As the coordinator's verticle does, it looks at what other models have left. */
    void steer(LifecycleEffect.Steer order) {
        discover();
        if (coordinator.state.engine() == null) {
            feed(new PlacementInput.Room(order.lean(), false));
        } else {
            refresh(() -> feed(new PlacementInput.Room(order.lean(), false)));
        }
    }

    /** Whether the nodes would hold the model if no other were loaded. */
    boolean fitsAlone() {
        return model.sizes.fitOn(known.keySet().stream().map(model::hardware), 0);
    }

    boolean watches(SimHost node) {
        return watched.containsKey(node) && !isLost(node);
    }

    private boolean leavesAlone(SimHost node) {
        return coordinator.hasEnded() || banned.contains(node);
    }

    private void discover() {
        cluster.hosts.stream()
                .filter(node -> model.hasNode(node) && !known.containsKey(node) && !isLost(node))
                .forEach(this::meet);
    }

    private boolean isLost(SimHost node) {
        return watched.get(node) instanceof SimHeartbeat watch && watch.isLost();
    }

    boolean knows(NodeId node) {
        return known.containsKey(cluster.host(node));
    }

    void meet(SimHost node) {
        if (!leavesAlone(node) && asking.add(node)) {
            this.<Member>ask(node, reply -> reply.accept(model.node(node).describe()), member -> {
                asking.remove(node);
                expected.remove(node);
                if (member != null && !leavesAlone(node)) {
                    known.put(node, member);
                    coordinator
                            .state
                            .reconciler()
                            .speeds()
                            .probed(node.id, model.hardware(node).weights());
                    watched.computeIfAbsent(node, _ -> new SimHeartbeat(model, host, node, Liveness.Bounds.CLOSE, this))
                            .whileIdle(coordinator.state.idleBounds())
                            .watchClosely(close.contains(node.id));
                    if (!isLost(node)) {
                        feed(new PlacementInput.Came(member));
                    }
                }
            });
        }
    }

    /** As {@link SimStreams#ask}, but it fails as soon as the node is lost. */
    <T> void ask(SimHost node, Consumer<Consumer<T>> answer, Consumer<@Nullable T> reply) {
        Runnable giveUp = () -> reply.accept(null);
        pending.put(giveUp, node);
        model.ask(host, node, answer, result -> {
            if (pending.remove(giveUp) != null) {
                reply.accept(result);
            }
        });
    }

    /** Asks all at once. The replies are in the order of the nodes. */
    <T> void askAll(List<SimHost> nodes, BiConsumer<Integer, Consumer<T>> answer, Consumer<List<@Nullable T>> done) {
        var replies = new TreeMap<Integer, @Nullable T>();
        IntStream.range(0, nodes.size())
                .forEach(index -> this.<T>ask(nodes.get(index), reply -> answer.accept(index, reply), result -> {
                    replies.put(index, result);
                    if (replies.size() == nodes.size()) {
                        done.accept(new ArrayList<>(replies.values()));
                    }
                }));
        if (nodes.isEmpty()) {
            done.accept(List.of());
        }
    }

    /** A standby learns in this way where the spares are. */
    private void describe(SimHost node, @Nullable Member member) {
        if (member != null && known.replace(node, member) != null) {
            feed(new PlacementInput.Described(member));
        }
    }

    void ban(SimHost node) {
        if (banned.add(node)) {
            lost(node, false, "it has lied");
        }
    }

    @Override
    public Supplier<Runnable> question(SimHost node, boolean answers) {
        LivenessFrame.AskLease ask =
                coordinator.state.askLease(answers, host.process().nowNanos());
        Epoch own = coordinator.state.reconciler().epoch();
        return () -> {
            SimNode asked = model.node(node);
            asked.epoch = own.compareTo(asked.epoch) > 0 ? own : asked.epoch;
            Epoch newest = asked.epoch;
            LivenessFrame.Lease lease =
                    asked.leases.answer(host.id, ask, node.process().nowNanos());
            return () -> {
                if (!leavesAlone(node) && !isLost(node)) {
                    coordinator.feed(new CoordinatorInput.Election(new LeaderElection.Input.Reported(node.id, lease)));
                }
                if (newest.compareTo(coordinator.state.reconciler().epoch()) > 0) {
                    feed(new PlacementInput.HeardOf(newest));
                }
            };
        };
    }

    @Override
    public void lost(SimHost node, boolean ended, String why) {
        feed(new PlacementInput.Went(node.id, why));
        known.remove(node);
        List<Runnable> given = pending.keySet().stream()
                .filter(each -> pending.get(each) == node)
                .toList();
        given.forEach(pending::remove);
        given.forEach(Runnable::run);
    }

    @Override
    public void back(SimHost node) {
        meet(node);
    }

    private void feed(PlacementInput input) {
        coordinator.feed(new CoordinatorInput.Placement(input));
    }

    void carryOut(PlacementEffect effect) {
        switch (effect) {
            case PlacementEffect.Discover() -> discover();
            case PlacementEffect.Plan wish -> plan(planner -> planner.plan(wish));
            case PlacementEffect.Improve wish -> plan(planner -> planner.improve(wish, coordinator.state));
            case PlacementEffect.Load load ->
                transfer(
                        load.ticket(),
                        cluster.host(load.node()),
                        (node, reply) -> node.load(load, progress -> tell(node.host, progress), reply));
            case PlacementEffect.Unload(long ticket, NodeId id, LayerRange layers) ->
                transfer(ticket, cluster.host(id), (node, reply) -> {
                    node.unload(layers);
                    reply.accept(new PlacementInput.Loaded(ticket));
                });
            case PlacementEffect.StandBy(var spares) ->
                coordinator.feed(new EngineInput.Spares(spares.stream()
                        .<@Nullable Contact>map(id -> id == null ? null : cluster.host(id).contact)
                        .toList()));
            case PlacementEffect.Watch(Set<NodeId> nodes) -> {
                close = nodes;
                List.copyOf(watched.entrySet())
                        .forEach(each -> each.getValue()
                                .whileIdle(coordinator.state.idleBounds())
                                .watchClosely(nodes.contains(each.getKey().id)));
            }
            case PlacementEffect.Note(boolean _, String text) -> coordinator.tell("notes: " + text);
            default -> {} // They change only speeds and messages.
        }
    }

    private void refresh(Runnable then) {
        List<SimHost> nodes = List.copyOf(known.keySet());
        this.<Member>askAll(
                nodes,
                (index, reply) -> reply.accept(model.node(nodes.get(index)).describe()),
                replies -> {
                    IntStream.range(0, nodes.size()).forEach(index -> describe(nodes.get(index), replies.get(index)));
                    then.run();
                });
    }

    private void plan(Function<SimPlanner, PlacementInput> planning) {
        refresh(() -> {
            List<Member> working = known.values().stream()
                    .filter(node -> !isLost(cluster.host(node.id()))
                            && coordinator.state.succession().mayUse(node.id()))
                    .toList();
            feed(planning.apply(new SimPlanner(model, host, coordinator.state.neededContext(), working)));
        });
    }

    private void transfer(long ticket, SimHost node, BiConsumer<SimNode, Consumer<PlacementInput>> work) {
        this.<PlacementInput>ask(
                node,
                reply -> work.accept(model.node(node), result -> {
                    reply.accept(result);
                    announce(node);
                }),
                result -> feed(
                        result == null
                                ? new PlacementInput.NotLoaded(ticket, node + " has not answered", ErrorCode.LOST)
                                : result));
    }

    /** Runs at the node. */
    private void tell(SimHost node, Command.ShardProgress progress) {
        model.tell(node, host, there -> there.nodes.feed(new PlacementInput.Fetching(node.id, progress)));
    }

    /** Runs at the node, which tells all coordinators what it has loaded. */
    private void announce(SimHost node) {
        Member now = model.node(node).describe();
        model.coordinatorsKnownTo(node)
                .forEach(other -> model.tell(node, other, there -> {
                    if (!there.state.succession().isWorking()) {
                        there.nodes.describe(node, now);
                    }
                }));
    }
}
