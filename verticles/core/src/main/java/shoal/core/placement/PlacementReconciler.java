package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;
import java.util.Collection;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiPredicate;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.IntSupplier;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.base.StateMachine;
import shoal.codec.wire.ErrorCode;
import shoal.core.member.ControlPlane;
import shoal.core.placement.PipelineSetupJob.Phase;

/**
 * Brings the nodes to the plan, and keeps a pipeline up while they join, leave, die and pause. A {@link PipelineRoute} is a route through the nodes.
 *
 * <p>At most one {@link PipelineSetupJob} runs at a time, and it ends when a canary token has passed a new way:
 *
 * <pre>
 *   no way serves, a shard has no node:   GATHERING → PLANNING → CLEARING → LOADING → TRYING
 *   no way serves, spares have all:                                                   TRYING (one way after another)
 *   a node wants to leave:                            PLANNING →            LOADING → TRYING
 *   a node is slow, or a plan is better:                                    LOADING → TRYING
 * </pre>
 *
 * <p>In the last two rows the old way serves until the new one is proven. Between jobs, {@link #tend} has idle nodes load spares,
 * releases draining nodes, and starts the next job. Answers to abandoned jobs are known by their tickets and epochs.
 *
 * <p>This class hands each event to the part that it concerns. {@link PipelinePlanPhase}, {@link PipelineLoadPhase} and {@link PipelineCanaryPhase} have the
 * phases, and {@link PipelineSetupOutcomes} the end; each calls only those after it.
 */
public final class PlacementReconciler implements StateMachine<PlacementInput, PlacementEffect> {
    public static final Duration RETRY = Duration.ofSeconds(1);

    /**
     * @param nodes how many nodes to wait for before the first placement
     * @param spares whether idle nodes load spare layers
     * @param placedFor as {@link PlacementPlanner.Question#sequences}; null to follow the demand
     */
    public record Settings(
            int nodes, boolean spares, @Nullable Integer placedFor) {}

    private final NodeRegistry registry = new NodeRegistry();
    private final PlacementFailures failures = new PlacementFailures();
    private final ReconcileContext turn;
    private final PipelineRouteState routes;
    private final LayerLoadController layers;
    private final ContextCapacity room;
    private final RebalanceTrigger rebalancing;
    private final PipelineSetupOutcomes outcomes;
    private final PipelineCanaryPhase canaryPhase;
    private final PipelineLoadPhase loading;
    private final PipelinePlanPhase planning;
    private boolean working;

    /**
     * @param answers a gauge of the answers that run or wait
     * @param prefillsLongPrompt whether a move now would interrupt much work
     */
    public PlacementReconciler(Settings settings, IntSupplier answers, BooleanSupplier prefillsLongPrompt) {
        turn = new ReconcileContext(answers, prefillsLongPrompt);
        routes = new PipelineRouteState(turn, settings.nodes());
        layers = new LayerLoadController(turn, registry, routes, settings.spares());
        room = new ContextCapacity(turn, registry, routes, layers);
        rebalancing = new RebalanceTrigger(turn, registry, routes, settings.placedFor());
        outcomes = new PipelineSetupOutcomes(turn, registry, routes, layers, failures, room, rebalancing);
        canaryPhase = new PipelineCanaryPhase(turn, registry, routes, failures, outcomes);
        loading = new PipelineLoadPhase(turn, registry, routes, layers, room, canaryPhase, outcomes);
        planning = new PipelinePlanPhase(
                turn, registry, routes, layers, failures, room, rebalancing, loading, canaryPhase, outcomes);
    }

    /** The log line for a failure that is tried again after {@link #RETRY}. */
    public static String retryNotice(String why) {
        return "not ready: " + why + (why.endsWith(".") ? "" : ".") + " Trying again every " + RETRY.toMillis()
                + " ms.";
    }

    /** Returns the route that is ready now, or null. */
    public @Nullable PipelineRoute ready() {
        return routes.draining ? null : routes.serving;
    }

    /** Returns the route that accepts requests, because it is ready or a failover is under way; otherwise null. */
    public @Nullable PipelineRoute accepting() {
        return routes.serving != null || routes.draining ? ready() : routes.interrupted;
    }

    /** Explains in a sentence why no route is ready. */
    public String whyNotReady() {
        if (!awaited().isEmpty()) {
            return awaited() + ".";
        }
        boolean hasFoundRoom = failures.lacksMemory() && routes.job != null && routes.job.phase == Phase.TRYING;
        return Objects.requireNonNullElse(
                hasFoundRoom ? null : failures.why(), "it waits for " + routes.waitingFor + ".");
    }

    /** Tells of the load that the next route waits for, as a sentence without a full stop; empty if there is none. */
    public String awaited() {
        return routes.job == null || routes.job.phase != Phase.LOADING || repeatsFailure()
                ? ""
                : layers.stageLoads().describe(routes.job.awaited);
    }

    /** When the work on the next route last made progress: bytes came, layers were opened, or a stage computed. */
    public long advancedNanos() {
        return routes.advancedNanos();
    }

    /** Whether the last attempt failed at a load, and the present one has come no further. */
    private boolean repeatsFailure() {
        return failures.wasLoad() && advancedNanos() <= turn.nowNanos() - 2 * PipelineLoadPhase.LOOK_AT_LOADS.toNanos();
    }

    /** Returns whether another node must join first, because the nodes are too few or have too little memory. */
    public boolean waitsForNodes() {
        return working
                && ready() == null
                && (routes.draining
                        || registry.working().size() < routes.needed
                        || failures.lacksMemory() && (isStuck() || repeatsFailure()));
    }

    /** Those that are there, and take work. */
    public Collection<NodeId> workingNodes() {
        return registry.working().stream().map(Member::id).toList();
    }

    /** Whether the last attempt found too little memory, and the present one has found no more. */
    public boolean lacksMemory() {
        return isStuck() && failures.lacksMemory();
    }

    /** Whether it plans anew only because another model has taken a node's memory first. */
    public boolean wasOutrun() {
        return failures.wasOutrun() && (routes.job == null || routes.job.phase != Phase.GATHERING);
    }

    /** Whether no route is in sight, as opposed to one whose layers are loading. */
    public boolean isStuck() {
        return working
                && ready() == null
                && !registry.isGrowing(turn.nowNanos())
                && (routes.job == null
                        || routes.job.phase == Phase.GATHERING
                        || routes.job.phase == Phase.PLANNING && failures.why() != null);
    }

    public boolean isPlanning() {
        return routes.job != null && routes.job.phase == Phase.PLANNING;
    }

    /** Returns the newest epoch that this or another coordinator has issued. */
    public Epoch epoch() {
        return canaryPhase.newestEpoch();
    }

    /** Returns the number of concurrent sequences that the placement is optimised for. */
    public int sequences() {
        return rebalancing.sequences();
    }

    /** The context that the planner found room for; 0 before the model is known. A node's own setting may allow less. */
    public int plannedContext() {
        return layers.isModelKnown() ? layers.inventory().context() : 0;
    }

    /** Whether only the memory of the stages limits their context, so that another placement can lengthen it. */
    public boolean isBoundByMemory() {
        return room.isBoundByMemory();
    }

    /** False once nothing has changed and nothing was asked for a while. */
    public boolean looksForBetter() {
        return rebalancing.deadlineNanos() != NEVER;
    }

    /** Whether a node has these layers loaded, and is to keep them. Its last report may be older than an unload. */
    public boolean keeps(Holding holding) {
        return layers.keeps(holding);
    }

    public boolean isLarge() {
        return registry.isLarge();
    }

    public NodeSpeeds speeds() {
        return registry.speeds;
    }

    public Layout layout() {
        return layers.layout();
    }

    /**
     * The facts for a search.
     *
     * @param length of a usual request; 0 if replicas could not take the load
     * @param replicas as in {@link Situation}
     * @param interchangeable as in {@link Situation}
     */
    public Situation situation(int length, List<PipelineRoute> replicas, Set<NodeId> interchangeable) {
        NodeSpeeds speeds = registry.speeds;
        boolean isLoad = length > 0 && rebalancing.followsDemand() && sequences() > 1;
        return new Situation(
                isLoad ? new Demand(sequences(), speeds.promptTokensEach(), length) : Demand.LONE,
                layers.layout(),
                replicas,
                interchangeable.stream().filter(layers::mayLoad).collect(Collectors.toSet()),
                speeds.snapshot(Set.copyOf(registry.ids())),
                layers.isBusy()
                        || rebalancing.isRecovering()
                        || speeds.isDrifting()
                        || isLoad && 2 * turn.answers() < sequences());
    }

    /**
     * Why the plan leaves a node no time or memory for a tensor-parallel group; empty if it does. Spares come first, then replicas, and groups last.
     */
    public String occupation(NodeId node) {
        if (!layers.isModelKnown()) {
            return "";
        }
        if (layers.isLoadingSpare(node)) {
            return "it loads spare layers first";
        }
        boolean answers = registry.runsReplica.test(node) || layers.isInReplica(node);
        boolean isFull = routes.serving != null
                && routes.serving.runsOn(node)
                && rebalancing.followsDemand()
                && sequences() >= LayoutPlanner.SATURATING * registry.size();
        return sequences() > 1 && answers || isFull ? "it has requests of its own" : "";
    }

    /** Tells what a search has found for the nodes beside the primary. The search's {@link PlacementInput.Planned} must follow. */
    public void propose(long ticket, @Nullable Layout layout) {
        rebalancing.propose(ticket, layout);
    }

    /** Tells which nodes have a replica's requests. They drop no layers for a new plan before those have gone elsewhere. */
    public void spareReplicas(Predicate<NodeId> runsReplica) {
        registry.runsReplica = runsReplica;
    }

    /** The nodes whose replicas are to close, so that they can drop their layers. A tick tells that they have. */
    public Set<NodeId> evicting() {
        return layers.evicting();
    }

    /**
     * Tells what is known of the swarm before its nodes come.
     *
     * @param hasLargeRoster as {@link ControlPlane#isLarge}
     * @param kinds as in {@link LikeSpeeds.Told}. One node of each kind gets layers, so that its speed becomes known
     */
    public void expect(boolean hasLargeRoster, Function<NodeId, String> kinds) {
        registry.hasLargeRoster = hasLargeRoster;
        registry.kinds = kinds;
    }

    /** Tells which nodes give the same bits, before the model is found. A failover prefers a spare that does. */
    public void preferAlike(BiPredicate<NodeId, NodeId> computeAlike) {
        registry.computeAlike = computeAlike;
    }

    /** Whether the stages could get their tasks anew now, if no answer ran. A move or a leaving node comes first. */
    public boolean mayRejoin() {
        return routes.serving != null
                && routes.job == null
                && registry.leaving().isEmpty();
    }

    /** Whether the stages are to get their tasks anew, and only running answers are in the way. */
    public boolean awaitsIdle() {
        return mayRejoin() && room.awaitsIdle();
    }

    /** Whether the stages that serve are getting their tasks anew. */
    public boolean isRejoining() {
        return routes.serving != null
                && routes.job != null
                && routes.job.cut.equals(routes.serving.cut())
                && routes.job.nodes.equals(routes.serving.nodes());
    }

    @Override
    public List<PlacementEffect> handle(PlacementInput input, long now) {
        turn.begin(now);
        boolean needsOtherSpares = layers.followDemand();
        switch (input) {
            case PlacementInput.Found(ModelParts parts, List<LayerRange> cut) -> {
                layers.found(parts, cut);
                routes.waitingFor = routes.needed + " node(s) to join";
            }
            case PlacementInput.Inherit(List<LayerRange> cut, List<NodeId> nodes) -> {
                layers.inherit(cut, nodes);
                routes.needed = 1;
            }
            case PlacementInput.Work() -> {
                working = true;
                tend();
            }
            case PlacementInput.Rest() -> rest();
            case PlacementInput.Asked() -> rebalancing.unsettle();
            case PlacementInput.Outgrown() -> {
                room.outgrown();
                rebalancing.forgetRefused(); // A move that was not worth a pause may be now.
                rebalancing.searchSoon();
                tend();
            }
            case PlacementInput.Room share -> shareChanged(share);
            case PlacementInput.Came(Member node) -> {
                rebalancing.unsettle();
                came(node);
            }
            case PlacementInput.Described(Member node) -> tendIf(registry.has(node.id()) && layers.hasLostSpares(node));
            case PlacementInput.Silent(NodeId node) -> registry.remove(node);
            case PlacementInput.Went(NodeId node, String why) -> went(node, why);
            case PlacementInput.WantsToLeave(NodeId node) -> {
                registry.leaves(node, true);
                tend();
            }
            case PlacementInput.Slow(NodeId node) -> tendIf(planning.slow(node));
            case PlacementInput.Doubted(NodeId node, String why) -> planning.doubted(node, why);
            case PlacementInput.Faulty(Epoch epoch) -> faulty(epoch);
            case PlacementInput.HeardOf(Epoch other) -> canaryPhase.heardOf(other);
            case PlacementInput.Planned plan -> tendIf(planning.planned(plan));
            case PlacementInput.NotPlanned refusal -> tendIf(planning.notPlanned(refusal));
            case PlacementInput.Fetching(NodeId node, var progress) -> {
                if (routes.job != null && layers.stageLoads().heard(node, progress, routes.job.awaited, now)) {
                    routes.advanced();
                }
            }
            case PlacementInput.Computing(Epoch epoch) -> canaryPhase.computing(epoch);
            case PlacementInput.Usable(long ticket) -> loading.usable(ticket);
            case PlacementInput.Loaded(long ticket) -> {
                rebalancing.unsettle();
                tendIf(loading.transferred(ticket, null));
            }
            case PlacementInput.NotLoaded refusal -> tendIf(loading.transferred(refusal.ticket(), refusal));
            case PlacementInput.Passed(Epoch epoch) -> tendIf(canaryPhase.passed(epoch));
            case PlacementInput.Offered offer -> {
                room.offered(offer);
                tend();
            }
            case PlacementInput.NotPassed(Epoch epoch, String why) -> tendIf(canaryPhase.notPassed(epoch, why));
            case PlacementInput.Tick() -> tick();
        }
        tendIf(needsOtherSpares);
        return turn.effects();
    }

    @Override
    public long deadlineNanos() {
        return Math.min(Math.min(routes.deadlineNanos(), layers.deadlineNanos()), rebalancing.deadlineNanos());
    }

    private void rest() {
        turn.tellWaiting("");
        working = false;
        routes.clear();
        failures.forgetLast();
        if (layers.isModelKnown()) {
            layers.rest();
        }
        turn.add(new PlacementEffect.Watch(Set.of()));
    }

    private void came(Member node) {
        if (working && !registry.has(node.id())) {
            registry.arrived(turn.nowNanos());
        }
        registry.put(node);
        registry.leaves(node.id(), false);
        if (node.memoryBytes() == 0) {
            layers.tidySoon();
        }
        turn.tellWaiting("");
        if (layers.isModelKnown()) {
            layers.inventory().forgiveFailures();
        }
        rebalancing.forgetRefused();
        rebalancing.searchSoon();
        routes.draining &= !registry.leaving().isEmpty();
        routes.nodesChanged();
        loading.returnTo(node.id());
        tend();
    }

    private void went(NodeId node, String why) {
        layers.pauseSpares();
        rebalancing.lost();
        registry.remove(node);
        if (layers.isModelKnown()) {
            layers.inventory().without(node);
        }
        routes.nodesChanged();
        if (accepting() != null && registry.working().isEmpty()) {
            turn.tellWaiting("the swarm waits for a node to join: its last one, " + node.toShortHex()
                    + ", is lost. Start a node.");
        }
        String lost = "node " + node.toShortHex() + " is lost: " + why;
        if (routes.serving != null && routes.serving.runsOn(node)) {
            outcomes.interrupt(
                    routes.serving,
                    "node " + node.toShortHex() + ", which ran layers " + routes.serving.layersOf(node) + ", is lost: "
                            + why);
        } else {
            turn.note(false, lost);
        }
        if (routes.job != null && routes.job.tried != null && routes.job.tried.runsOn(node)) {
            if (routes.job.withAnswers) {
                turn.add(new PlacementEffect.Suspend(routes.job.tried, lost));
            }
            tendIf(canaryPhase.notPassed(routes.job.tried.epoch(), lost));
        }
        // A lost node will never answer its open transfers.
        for (long ticket : layers.openAt(node)) {
            tendIf(loading.transferred(ticket, new PlacementInput.NotLoaded(ticket, lost, ErrorCode.LOST)));
        }
        if (routes.job != null
                && routes.job.phase == Phase.LOADING
                && !routes.job.moves
                && routes.job.nodes.contains(node)) {
            outcomes.abandon(lost); // The others' loads may take an hour, for a route that cannot be.
        }
        tend();
    }

    private void shareChanged(PlacementInput.Room share) {
        layers.setLean(share.lean());
        if (share.differs()) {
            room.shareChanged();
        }
        if (layers.isModelKnown()) {
            layers.inventory().forgiveFailures();
        }
        if (lacksMemory()) {
            routes.nodesChanged();
        }
        rebalancing.unsettle();
        tend();
    }

    private void faulty(Epoch epoch) {
        String why = "a stage, or a way between two machines, is gone";
        if (routes.serving != null && routes.serving.epoch().equals(epoch)) {
            outcomes.interrupt(routes.serving, why);
            tend();
        } else {
            tendIf(canaryPhase.notPassed(epoch, why));
        }
    }

    private void tick() {
        routes.tick();
        rebalancing.tick();
        if (routes.job != null && turn.nowNanos() >= routes.job.deadlineNanos) {
            routes.job.deadlineNanos = NEVER;
            if (routes.job.phase == Phase.LOADING) {
                routes.job.deadlineNanos = turn.after(PipelineLoadPhase.LOOK_AT_LOADS);
                layers.stageLoads().forgetStrayReports(turn.nowNanos());
                // After a failure, a node that has not told of any byte is likely to fail again.
                if (!failures.wasUnableNode()
                        && layers.stageLoads().mayBeOpening(routes.job.awaited, turn.nowNanos())) {
                    routes.advanced();
                }
            } else if (routes.job.tried != null) {
                tendIf(canaryPhase.notPassed(
                        routes.job.tried.epoch(), "the canary token did not pass in time through " + routes.job.tried));
            }
        }
        tend();
    }

    private void tendIf(boolean hasChanged) {
        if (hasChanged) {
            tend();
        }
    }

    private void tend() {
        if (!layers.isModelKnown() || !working) {
            return;
        }
        layers.relieve();
        planning.tend();
        if (layers.inventory().standing().isWhole()
                && (routes.job == null
                        || routes.job.cut.equals(layers.inventory().cut()))) {
            layers.makeSpares();
        }
        if (routes.job != null || routes.serving == null) {
            layers.postponeEvictions();
        }
        if (routes.job == null && routes.serving instanceof PipelineRoute way) {
            layers.tidyIfDue();
            layers.unloadSurplus();
            if (room.takeReasonToRejoin(way) instanceof String why) {
                loading.move(way.cut(), way.nodes(), why);
            } else if (turn.answers() > 0 || !registry.isGrowing(turn.nowNanos())) {
                rebalancing.searchIfDue(way);
            }
        }
    }
}
