package shoal.core.placement;

import java.util.ArrayList;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Urgency;

/**
 * Orders the loads and unloads that bring the nodes to the {@link Layout} and its {@link SparePolicy}, and keeps the
 * {@link LayerInventory} true to their results.
 */
final class LayerLoadController {
    private enum Purpose {
        STAGE,
        SPARE,
        /** A load that its node was told to give up.  It may have finished all the same. */
        ABANDONED,
        UNLOAD
    }

    private record Transfer(Holding holding, Purpose purpose) {}

    private final ReconcileContext turn;
    private final NodeRegistry registry;
    private final PipelineRouteState routes;
    private final boolean keepsSpares;
    private final Map<Long, Transfer> transfers = new LinkedHashMap<>();
    private final StageLoadProgress loads = new StageLoadProgress();
    private final ReplicationFactor factor = new ReplicationFactor();

    /** Loads whose nodes were lost meanwhile. A node that was only cut off goes on with them. */
    private final Set<Holding> unanswered = new LinkedHashSet<>();

    /** The nodes that are to drop layers once their replica has handed its requests over. */
    private final Set<NodeId> evicting = new HashSet<>();

    private @Nullable LayerInventory inventory;
    private Layout layout = Layout.LONE;

    /** The layout that comes into force when the primary has moved. */
    private @Nullable Layout expected;

    /** Whether nodes may hold layers that nothing needs. */
    private boolean untidy;

    /** Whether other models need the memory that spares would take. */
    private boolean lean;

    LayerLoadController(ReconcileContext turn, NodeRegistry registry, PipelineRouteState routes, boolean keepsSpares) {
        this.turn = turn;
        this.registry = registry;
        this.routes = routes;
        this.keepsSpares = keepsSpares;
    }

    void found(ModelParts parts, List<LayerRange> cut) {
        inventory = new LayerInventory(parts, cut, registry.computeAlike);
    }

    boolean isModelKnown() {
        return inventory != null;
    }

    LayerInventory inventory() {
        return Objects.requireNonNull(inventory, "the model is not known yet");
    }

    boolean keeps(Holding holding) {
        return inventory != null && !lean && inventory.holds(holding) && isPlanned(holding);
    }

    Layout layout() {
        return layout;
    }

    void adopt(Layout next) {
        layout = next;
        expected = null;
        untidy = true;
        next.holdings().forEach(holding -> inventory().dropReserve(holding.node()));
    }

    /** @param next null if the move that begins leaves the layout alone */
    void expect(@Nullable Layout next) {
        expected = next;
    }

    boolean expectsReplan() {
        return expected != null && expected.requests() > 1;
    }

    /** A primary is put to use. */
    void follow(PipelineRoute way) {
        adopt(
                expected != null && expected.cut().equals(way.cut())
                        ? expected
                        : expected != Layout.LONE && layout.cut().equals(way.cut()) ? layout : Layout.LONE);
    }

    /** Whether a node could take a place in a replica. */
    boolean mayLoad(NodeId node) {
        return keepsSpares
                && !lean
                && registry.memoryBytes(node) > 0
                && !inventory().hasFailed(node);
    }

    /** Whether any node is on its way to the plan. */
    boolean isBusy() {
        return !transfers.isEmpty() || !evicting.isEmpty();
    }

    Set<NodeId> evicting() {
        return evicting;
    }

    /** Whether the layout gives this node a place in a replica, and the primary has not taken it since. */
    boolean isInReplica(NodeId node) {
        return layout.cut().equals(inventory().cut())
                && layout.replicas().stream().anyMatch(way -> way.runsOn(node))
                && (routes.serving == null || !routes.serving.runsOn(node))
                && (routes.job == null || !routes.job.nodes.contains(node));
    }

    private boolean isPlanned(Holding holding) {
        return isInReplica(holding.node())
                ? layout.holdings().contains(holding)
                : inventory().isWanted(holding);
    }

    StageLoadProgress stageLoads() {
        return loads;
    }

    void rest() {
        adopt(Layout.LONE);
        evicting.clear();
        inventory().clear();
    }

    void tidySoon() {
        untidy = true;
    }

    /** A set-up may need the layers that were to be dropped, so its end decides anew. */
    void postponeEvictions() {
        evicting.clear();
    }

    void tidyIfDue() {
        if (untidy) {
            unloadUnwanted();
        }
    }

    void setLean(boolean isLean) {
        lean = isLean;
        untidy |= lean;
    }

    void inherit(List<LayerRange> cut, List<NodeId> nodes) {
        inventory().cutAs(cut);
        // The last coordinator's machine has often taken a stage with it, and a spare must not wait for a plan.
        Stream.concat(
                        Holding.stagesOf(cut, nodes).stream(),
                        registry.working().stream().flatMap(node -> registry.holdings(node.id()).stream()))
                .filter(holding -> registry.has(holding.node()) && cut.contains(holding.layers()))
                .forEach(inventory()::add);
        inventory().computedBy(nodes);
    }

    /** A rival that had not stepped down yet may have unloaded a spare. One description can be older than a load, so it takes two. */
    boolean hasLostSpares(Member node) {
        List<Holding> before = registry.holdings(node.id());
        registry.put(node);
        if (routes.job == null && routes.serving != null) {
            List<Holding> gone = inventory().of(node.id()).stream()
                    .filter(holding ->
                            !before.contains(holding) && !node.loaded().contains(holding.layers()))
                    .filter(Predicate.not(Holding.stagesOf(routes.serving)::contains))
                    .toList();
            gone.forEach(inventory()::remove);
            return !gone.isEmpty();
        }
        return false;
    }

    /** Releases the draining nodes on which nothing depends any more. */
    void relieve() {
        for (NodeId node : registry.leaving()) {
            boolean computes = routes.serving != null && routes.serving.runsOn(node);
            if (!computes && (routes.job == null || !routes.job.nodes.contains(node))) {
                inventory().without(node);
                turn.add(new PlacementEffect.Relieve(node));
            }
        }
    }

    /** Returns whether more or fewer spares are wanted now. */
    boolean followDemand() {
        int before = factor.copies();
        boolean paused = factor.pauses();
        factor.observe(turn, registry.isLarge() ? registry.size() : 0, inventory != null && inventory.isMaking());
        if (factor.copies() < before && factor.copies() <= layout.replicas().size()) {
            adopt(Layout.LONE);
        }
        return factor.copies() != before || factor.pauses() != paused;
    }

    void pauseSpares() {
        if (registry.isLarge()) {
            factor.pause(turn);
        }
    }

    long deadlineNanos() {
        return factor.deadlineNanos();
    }

    private SparePolicy policy() {
        return new SparePolicy(
                layout,
                inventory(),
                registry.working().stream()
                        .map(node -> new SparePolicy.Node(
                                node,
                                roleOf(node.id()),
                                registry.speeds.probe(node.id()),
                                registry.kinds.apply(node.id())))
                        .toList(),
                registry.isLarge(),
                factor.copies());
    }

    private SparePolicy.Role roleOf(NodeId node) {
        return routes.serving != null && routes.serving.runsOn(node)
                ? SparePolicy.Role.PRIMARY
                : isInReplica(node) ? SparePolicy.Role.REPLICA : SparePolicy.Role.IDLE;
    }

    private List<Holding> beginLoads() {
        if (registry.isGrowing(turn.nowNanos())) {
            pauseSpares();
        }
        SparePolicy policy = policy();
        Predicate<NodeId> isFree = node -> (routes.job == null || !routes.job.nodes.contains(node))
                && !isUnloading(node)
                && !evicting.contains(node);
        List<Holding> stages = policy.missingStages(
                isFree.and(node -> registry.holdings(node).stream().allMatch(this::isPlanned)));
        stages.forEach(inventory()::beginStage);
        List<Holding> spares = policy.missingSpares(isFree, factor.pauses());
        inventory().beginSpares(spares);
        return Stream.concat(stages.stream(), spares.stream()).toList();
    }

    /** Frees the memory of surplus spares. Their layers stay on the disks. */
    void unloadSurplus() {
        if (registry.isLarge() && turn.answers() == 0 && !inventory().isMaking()) {
            policy().surplus(registry::holdings).forEach(this::unload);
        }
    }

    void makeSpares() {
        ShardHolders now = inventory().standing();
        for (Holding spare : keepsSpares && !lean ? beginLoads() : List.<Holding>of()) {
            int shard = inventory().cut().indexOf(spare.layers());
            if (shard < 0) {
                // A reserve, or a stage of a replica with its own cut, belongs to no shard of the primary.
                loadSpare(spare, 0, List.of());
            } else {
                loadSpare(spare, shard, now.besides(shard));
            }
        }
        if (routes.serving != null) {
            var spares = new ArrayList<@Nullable NodeId>();
            now.holders().forEach(nodes -> spares.add(nodes.size() < 2 ? null : nodes.get(1)));
            turn.add(new PlacementEffect.StandBy(spares));
        }
    }

    boolean isLoadingSpare(NodeId node) {
        return transfers.values().stream()
                .anyMatch(each ->
                        each.purpose() == Purpose.SPARE && each.holding().node().equals(node));
    }

    /** The memory for a spare may be free only afterwards. */
    boolean isUnloading(NodeId node) {
        return transfers.values().stream()
                .anyMatch(each -> each.purpose() == Purpose.UNLOAD
                        && each.holding().node().equals(node));
    }

    void unloadUnwanted() {
        evicting.clear();
        for (NodeId node : registry.ids()) {
            List<Holding> unwanted = registry.holdings(node).stream()
                    .filter(holding -> !isWanted(holding))
                    .toList();
            // A primary, another model or the machine's user must not wait for the memory.
            boolean mayWait =
                    !lean && registry.memoryBytes(node) > 0 && routes.serving != null && !routes.serving.runsOn(node);
            if (!unwanted.isEmpty() && mayWait && registry.runsReplica.test(node)) {
                evicting.add(node);
            } else {
                unwanted.forEach(this::unload);
            }
        }
        untidy = !evicting.isEmpty();
    }

    /** Has the nodes of this route drop all but their stages, and returns whether they hold more. */
    boolean unloadSparesOn(PipelineRoute way) {
        List<Holding> spares = way.nodes().stream()
                .distinct()
                .flatMap(node -> registry.holdings(node).stream())
                .filter(Predicate.not(Holding.stagesOf(way)::contains))
                .toList();
        spares.forEach(this::unload);
        return !spares.isEmpty();
    }

    private boolean isWanted(Holding holding) {
        // A node that offers no memory keeps no spares.
        return (lean || registry.memoryBytes(holding.node()) == 0) && routes.serving != null
                ? Holding.stagesOf(routes.serving).contains(holding)
                : isPlanned(holding);
    }

    long unload(Holding holding) {
        inventory().remove(holding);
        registry.loaded(holding.node()).remove(holding.layers());
        long ticket = begin(holding, Purpose.UNLOAD);
        turn.add(new PlacementEffect.Unload(ticket, holding.node(), holding.layers()));
        return ticket;
    }

    /** Loads for other routes would take the link and the memory that this one needs. What they have fetched stays on the disks. */
    void abandonLoads(PipelineSetupJob running, Set<Holding> wanted) {
        new LinkedHashMap<>(transfers).forEach((ticket, transfer) -> {
            Holding holding = transfer.holding();
            boolean computes = running.nodes.contains(holding.node());
            // A move leaves the spares of the serving route alone, unless it needs their machines.
            boolean isInTheWay = running.moves
                    ? transfer.purpose() == Purpose.SPARE
                            && wanted.stream()
                                    .anyMatch(stage -> stage.node().equals(holding.node())
                                            && !inventory().holds(stage))
                    : transfer.purpose() == Purpose.STAGE
                            || transfer.purpose() == Purpose.SPARE
                                    && (computes || !running.cut.contains(holding.layers()));
            if (isInTheWay && !wanted.contains(holding)) {
                transfers.put(ticket, new Transfer(holding, Purpose.ABANDONED));
                inventory().made(holding, true);
                long unloading = unload(holding);
                if (computes) {
                    running.awaited.add(unloading);
                }
            }
        });
    }

    long loadStage(Holding stage, int shard, @Nullable List<NodeId> neighbours) {
        long ticket = begin(stage, Purpose.STAGE);
        loads.begun(ticket, stage, shard, inventory().weights(stage), turn.nowNanos());
        turn.add(new PlacementEffect.Load(ticket, stage.node(), shard, stage.layers(), neighbours));
        return ticket;
    }

    private void loadSpare(Holding spare, int shard, List<NodeId> neighbours) {
        turn.add(new PlacementEffect.Load(
                begin(spare, Purpose.SPARE), spare.node(), shard, spare.layers(), neighbours, Urgency.SPARE));
    }

    private long begin(Holding holding, Purpose purpose) {
        unanswered.remove(holding);
        long ticket = turn.nextTicket();
        transfers.put(ticket, new Transfer(holding, purpose));
        return ticket;
    }

    /** What a node holds, or may still be loading from before it was lost. */
    List<Holding> occupying(NodeId node) {
        return Stream.concat(
                        registry.holdings(node).stream(),
                        unanswered.stream().filter(each -> each.node().equals(node)))
                .distinct()
                .toList();
    }

    /** The tickets that a node has not answered yet. */
    List<Long> openAt(NodeId node) {
        return transfers.entrySet().stream()
                .filter(each -> each.getValue().holding().node().equals(node))
                .map(Map.Entry::getKey)
                .toList();
    }

    /** The stage that this open ticket loads; null if the ticket is for something else. */
    @Nullable Holding stageOf(long ticket) {
        return transfers.get(ticket) instanceof Transfer open && open.purpose() == Purpose.STAGE
                ? open.holding()
                : null;
    }

    /** Returns whether the ticket was open. @param failure null if the load or unload succeeded */
    boolean ended(long ticket, PlacementInput.@Nullable NotLoaded failure) {
        loads.ended(ticket);
        Transfer transfer = transfers.remove(ticket);
        if (transfer == null) {
            return false;
        }
        Holding holding = transfer.holding();
        if (transfer.purpose() != Purpose.UNLOAD && failure != null && !registry.has(holding.node())) {
            unanswered.add(holding);
        }
        if (transfer.purpose() != Purpose.UNLOAD && failure == null && registry.has(holding.node())) {
            inventory().add(holding);
            registry.loaded(holding.node()).add(holding.layers());
            untidy |= !isWanted(holding);
        }
        if (transfer.purpose() == Purpose.SPARE) {
            inventory().made(holding, failure == null);
            if (failure != null) {
                turn.note(true, "a spare for layers " + holding.layers() + " is missing: " + failure.why());
            }
        }
        return true;
    }
}
