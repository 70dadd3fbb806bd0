package shoal.core.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Arithmetic;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.core.placement.Holding;
import shoal.core.placement.Layout;
import shoal.core.placement.NodeSpeeds;
import shoal.core.placement.PipelineRoute;
import shoal.core.placement.PipelineSpeed;
import shoal.core.prefix.PageHashes;
import shoal.core.scheduling.QueueLimits;
import shoal.core.scheduling.SchedulerCounters;
import shoal.core.scheduling.SchedulerInput;

/**
 * An engine's pipelines (ADR 73): the primary, and the replicas of the {@link Layout}, which it opens once requests overlap. No two share a node. A
 * replica does not fail over: it closes, and its requests go on in the others.
 */
final class ReplicaSet {
    /** While requests run, the nodes' reports are read again at this interval. */
    private static final long SURVEY_NANOS = Duration.ofSeconds(1).toNanos();
    /** An idle replica costs only its prefix cache, which serves its conversations' next turns. */
    private static final long IDLE_NANOS = Duration.ofMinutes(10).toNanos();
    /** The nodes of a replica that has failed are left out for so long. */
    private static final long SETBACK_NANOS = Duration.ofSeconds(20).toNanos();
    /** A replica's nodes stay closely watched between a client's requests. */
    private static final long WATCHED_NANOS = Duration.ofSeconds(5).toNanos();

    final ModelReplica primary;

    private final SharedReplicaContext context;
    private final ModelReplica.Requests requests;
    private final List<ModelReplica> all = new ArrayList<>();
    /** Stopped replicas whose stages still write their requests to the disks. */
    private final List<ModelReplica> ending = new ArrayList<>();

    private final Map<ModelReplica, Hold> holds = new LinkedHashMap<>();
    /** Until when each of these nodes is left out. */
    private final Map<NodeId, Long> barred = new HashMap<>();

    private final Set<NodeId> formerNodes = new HashSet<>();
    private SchedulerCounters formerCounts = SchedulerCounters.NONE;
    private Plan plan = new Plan() {};
    private Set<NodeId> watched = Set.of();
    private boolean couldOpenMore;

    private boolean isCrowded;
    private boolean hasNews;
    private long failovers;
    private long surveyNanos = Long.MIN_VALUE;

    /** What the placement has decided. */
    interface Plan {
        default Layout layout() {
            return Layout.LONE;
        }

        /** Whether a node may be given work beyond the primary. */
        default boolean isUsable(NodeId node) {
            return true;
        }

        /** Whether a node keeps these layers. It would load those again that it has dropped for another model. */
        default boolean keeps(Holding layers) {
            return true;
        }

        /** Whether a node is to drop its layers for others. */
        default boolean evicts(NodeId node) {
            return false;
        }
    }

    /** A replica's hold on its nodes. */
    private final class Hold implements ModelReplica.Owner {
        final Pipeline pipeline;
        /** Whether it takes no further request, and closes after its last one. */
        boolean drains;

        @Nullable String failure;

        Hold(Pipeline pipeline) {
            this.pipeline = pipeline;
        }

        @Override
        public void proven(Epoch epoch) {
            hasNews = true;
            context.out().accept(new EngineEffect.Note(false, "a replica answers in " + pipeline));
        }

        @Override
        public void trouble(Epoch epoch, String why) {
            boolean isDropped = pipeline.entries().stream()
                    .anyMatch(stage -> !plan.keeps(new Holding(stage.node(), stage.layers())));
            fail(why, isDropped ? 0 : SETBACK_NANOS);
        }

        void fail(String why, long barredNanos) {
            if (failure == null) {
                failure = why;
                pipeline.nodes().forEach(node -> barred.put(node, context.nowNanos() + barredNanos));
            }
        }
    }

    ReplicaSet(
            long number, SharedReplicaContext context, ModelReplica.Requests requests, ModelReplica.Owner placement) {
        this.context = context;
        this.requests = requests;
        primary = new ModelReplica(number, context, this, requests, placement);
        all.add(primary);
    }

    /** The primary comes first. */
    List<ModelReplica> all() {
        return all;
    }

    @Nullable ModelReplica owning(long pipeline) {
        for (ModelReplica each : all) {
            if (each.owns(pipeline)) {
                return each;
            }
        }
        return null;
    }

    void follow(Plan placement) {
        plan = placement;
    }

    /** Whether a replica has requests on a node, or still writes them to its disk. */
    boolean occupies(NodeId node) {
        return Stream.concat(holds.keySet().stream(), ending.stream()).anyMatch(each -> each.stages.runOn(node));
    }

    Set<NodeId> nodes() {
        return nodesOf(ModelReplica::stands);
    }

    /** Also the nodes of replicas that are still being set up. */
    Set<NodeId> open() {
        return nodesOf(_ -> true);
    }

    private Set<NodeId> nodesOf(Predicate<ModelReplica> which) {
        return holds.keySet().stream()
                .filter(which)
                .flatMap(each -> each.stages.pipeline().nodes().stream())
                .collect(Collectors.toSet());
    }

    /** The nodes of replicas on which answers depend. */
    Set<NodeId> watched() {
        return watched;
    }

    boolean haveRunOn(NodeId node) {
        return formerNodes.contains(node)
                || all.stream()
                        .anyMatch(each -> each.stages.haveRunOn(node)
                                || each.sharing.everUsed().contains(node));
    }

    Set<Long> runningSessions() {
        return all.stream()
                .flatMap(each -> each.scheduler.runningSessions().stream())
                .collect(Collectors.toUnmodifiableSet());
    }

    SchedulerCounters counts() {
        SchedulerCounters sum = formerCounts;
        for (ModelReplica each : all) {
            sum = sum.plus(each.scheduler);
        }
        return sum;
    }

    /** How many replicas were lost with requests on them. */
    long failovers() {
        return failovers;
    }

    /** Whether there are several requests for each machine, as of the last {@link #watch}. A pipeline with long prompts then has few. */
    boolean isCrowded() {
        return isCrowded;
    }

    boolean takesRequests(ModelReplica replica) {
        return replica.stands() && !(holds.get(replica) instanceof Hold hold && (hold.drains || hold.failure != null));
    }

    /** The placement has chosen the primary as the fastest, so noise never draws a lone request away from it. */
    PipelineSpeed speed(ModelReplica replica) {
        PipelineSpeed own = replica.scheduler.workload().speed();
        return primary.rows().isEmpty()
                ? own.noFasterThan(primary.scheduler.workload().speed())
                : own;
    }

    /** A node prefills for a pipeline while it has nothing to do for another. */
    boolean mayPrefill(NodeId node, ModelReplica asker) {
        for (ModelReplica other : all) {
            if (other != asker
                    && !other.rows().isEmpty()
                    && (other.stages.runOn(node) || other.sharing.prefillsOn(node))) {
                return asker.stages.runOn(node);
            }
        }
        return asker.stages.runOn(node) || plan.isUsable(node);
    }

    void went(NodeId node) {
        all.forEach(each -> each.sharing.lost(node, context.nowNanos()));
        for (Hold hold : holds.values()) {
            if (hold.pipeline.runsOn(node)) {
                hold.fail(context.world().nameOf(node) + " is lost", 0);
            }
        }
    }

    /** Another model has come or gone, so the stages' offers of memory are out of date. */
    void roomChanged() {
        holds.values().forEach(hold -> hold.drains = true);
    }

    /**
     * Closes the replicas that have failed or ended.
     *
     * @param evacuate takes a request out of one, and tells when it needs the stages no more
     * @return whether the pipelines that take requests have changed since the last call
     */
    boolean prune(BiConsumer<RequestState, Runnable> evacuate) {
        for (int index = all.size() - 1; index > 0; index--) {
            ModelReplica replica = all.get(index);
            Hold hold = Objects.requireNonNull(holds.get(replica));
            if (hold.pipeline.hops().stream()
                    .anyMatch(hop -> primary.stages.runOn(hop.node().id())
                            || plan.evicts(hop.node().id()))) {
                hold.fail("the layers move to other nodes", 0);
            } else if (!hold.pipeline.hops().stream()
                    .allMatch(hop -> plan.isUsable(hop.node().id()))) {
                hold.fail("one of its machines pauses or leaves", 0);
            } else if (replica.pagesExperts()) {
                hold.fail("its machines would page experts", IDLE_NANOS);
            } else if (replica.stages.areJoined() && !computesAsPrimary(replica)) {
                hold.fail("its machines would compute other bits", IDLE_NANOS);
            }
            if (deadlineNanos(replica, hold) <= context.nowNanos()) {
                close(replica, hold, evacuate);
            }
        }
        boolean changed = hasNews;
        hasNews = false;
        return changed;
    }

    /** Beside a primary whose answers are inexact anyway, other kernels will do. */
    private boolean computesAsPrimary(ModelReplica replica) {
        Arithmetic placed = primary.stages.arithmetic();
        Arithmetic own = replica.stages.arithmetic();
        return placed.dependsOnBatch() ? own.onAnyKernels().equals(placed.onAnyKernels()) : own.equals(placed);
    }

    private long deadlineNanos(ModelReplica replica, Hold hold) {
        if (hold.failure != null || hold.drains && replica.rows().isEmpty()) {
            return context.nowNanos();
        }
        return replica.rows().isEmpty() ? context.nowNanos() + IDLE_NANOS - replica.idleNanos() : Long.MAX_VALUE;
    }

    private void close(ModelReplica replica, Hold hold, BiConsumer<RequestState, Runnable> evacuate) {
        all.remove(replica);
        holds.remove(replica);
        hasNews = true;
        formerCounts = formerCounts.plus(replica.scheduler);
        formerNodes.addAll(hold.pipeline.nodes());
        formerNodes.addAll(replica.sharing.everUsed());
        replica.stop();
        if (hold.failure instanceof String why) {
            context.out().accept(new EngineEffect.Note(false, "the replica in " + hold.pipeline + " ends: " + why));
            failovers += replica.rows().isEmpty() ? 0 : 1;
            replica.rows().forEach(row -> context.tell(row, new RequestEvent.Interrupted(why)));
        }
        var left = new LinkedHashSet<>(replica.rows());
        Runnable closeIfEmpty = () -> {
            if (left.isEmpty() && ending.remove(replica)) {
                replica.stages.close();
            }
        };
        ending.add(replica);
        for (RequestState row : List.copyOf(left)) {
            row.recoveries++;
            evacuate.accept(row, () -> {
                left.remove(row);
                closeIfEmpty.run();
            });
        }
        closeIfEmpty.run();
    }

    void close() {
        ending.forEach(each -> each.stages.close());
        for (ModelReplica each : all) {
            each.stages.close();
            each.stop();
        }
    }

    /** Follows the requests and the nodes. @param pipelines so many could serve the requests; 0 unless these overlap */
    void review(int pipelines) {
        int wanted = primary.pagesExperts() ? 0 : pipelines;
        if ((wanted > 0 || !holds.isEmpty())
                && primary.stands()
                && (context.nowNanos() >= surveyNanos || couldOpenMore && wanted > all.size())) {
            surveyNanos = context.nowNanos() + SURVEY_NANOS;
            survey(wanted);
        }
        all.forEach(this::makeRoomForSections);
    }

    /** Call it when requests have come, gone or moved. */
    void watch() {
        watched = nodesOf(each -> each.idleNanos() < WATCHED_NANOS);
        isCrowded = all.size() > 1
                && all.stream().mapToInt(each -> each.rows().size()).sum()
                        >= Math.max(
                                QueueLimits.CROWD,
                                2
                                        * (open().size()
                                                + primary.stages
                                                        .pipeline()
                                                        .nodes()
                                                        .size()));
    }

    private void survey(int wanted) {
        barred.values().removeIf(until -> context.nowNanos() >= until);
        LayerHolders holders = holders();
        var taken = new HashSet<NodeId>();
        all.forEach(each -> taken.addAll(each.stages.pipeline().nodes()));
        int possible = all.size();
        for (PipelineRoute way : pipelines(holders, node -> !taken.contains(node) && !barred.containsKey(node))) {
            if (context.world().pipeline(way) instanceof Pipeline pipeline) {
                possible++;
                if (all.size() < wanted) {
                    open(pipeline);
                }
            }
        }
        couldOpenMore = possible > all.size();
        Set<NodeId> able =
                holders.holders().stream().map(each -> each.node().id()).collect(Collectors.toSet());
        holds.forEach((replica, hold) -> {
            hold.drains |= !able.containsAll(hold.pipeline.nodes());
            replica.stages.replicateTo(sparesOf(replica, holders));
        });
    }

    LayerHolders holders() {
        return context.holders(primary.stages.pipeline());
    }

    /** The replicas that the free ones among these nodes could run. */
    List<PipelineRoute> pipelines(LayerHolders holders, Predicate<NodeId> isFree) {
        NodeSpeeds speeds = context.speeds();
        return plan.layout()
                .pipelines(
                        holders.holders().stream()
                                .map(holder -> new Holding(holder.node().id(), holder.layers()))
                                .filter(each ->
                                        isFree.test(each.node()) && plan.isUsable(each.node()) && plan.keeps(each))
                                .toList(),
                        primary.stages
                                        .pipeline()
                                        .hops()
                                        .getLast()
                                        .shard()
                                        .layers()
                                        .last()
                                + 1,
                        each -> speeds.work().bytes(each.layers())
                                / speeds.usual(each.node()).bytesPerSecond());
    }

    private void open(Pipeline pipeline) {
        var hold = new Hold(pipeline);
        var replica = new ModelReplica(context.world().nextId(), context, this, requests, hold);
        all.add(replica);
        holds.put(replica, hold);
        replica.move(pipeline, false);
    }

    /**
     * A stage's KV backups go to the nearest pipeline before it that has the same stage, so that no machine gets those of all. Where there is none,
     * they go to any other node that has loaded it.
     */
    private List<@Nullable Contact> sparesOf(ModelReplica replica, LayerHolders holders) {
        int index = all.indexOf(replica);
        var spares = new ArrayList<@Nullable Contact>();
        for (Pipeline.Hop hop : replica.stages.pipeline().hops()) {
            LayerRange layers = hop.shard().layers();
            spares.add(Stream.concat(
                            all.subList(0, index).reversed().stream()
                                    .map(other -> other.stages.pipeline().hopOf(layers.first()))
                                    .filter(other -> other.shard().layers().equals(layers))
                                    .map(Pipeline.Hop::node),
                            holders.holders().stream()
                                    .filter(other -> other.layers().equals(layers)
                                            && plan.keeps(
                                                    new Holding(other.node().id(), layers)))
                                    .map(LayerHolders.Holder::node)
                                    .sorted(Comparator.comparing(Contact::id)))
                    .filter(node ->
                            !replica.stages.runOn(node.id()) && context.world().trusts(node.id()))
                    .findFirst()
                    .orElse(null));
        }
        return spares;
    }

    /** A section's pages lie in the memory of its node's own pipeline. Sections that prefill go before its prefix cache, and idle ones after. */
    private void makeRoomForSections(ModelReplica guest) {
        for (ModelReplica host : all) {
            if (host == guest || !host.stands()) {
                continue;
            }
            int positions = guest.sharing.positionsIn(host.stages.pipeline());
            boolean fit = positions == 0
                    || positions
                            <= host.scheduler.room() - (long) host.scheduler.pagesUsed() * PageHashes.PAGE_POSITIONS;
            if (guest.sharing.isAtWork() && !fit) {
                host.scheduler.connector().makeRoom(positions);
                host.feed(new SchedulerInput.Tick());
            } else if (!fit || guest.sharing.isDisplacedBy(host.sharing)) {
                guest.sharing.close();
            }
        }
    }

    /** @param isQuiet whether no request has come, gone or moved. A step's result then concerns only its own pipeline */
    void advance(EngineInput input, boolean isQuiet) {
        if (isQuiet
                && input instanceof EngineInput.Heard heard
                && context.mover().deadlineNanos() > context.nowNanos()
                && owning(heard.engine()) instanceof ModelReplica own) {
            own.advance(input);
        } else {
            all.forEach(each -> each.advance(input));
        }
    }

    long deadlineNanos() {
        long deadline = hasNews ? context.nowNanos() : primary.deadlineNanos();
        for (Map.Entry<ModelReplica, Hold> each : holds.entrySet()) {
            deadline = Math.min(
                    deadline, Math.min(each.getKey().deadlineNanos(), deadlineNanos(each.getKey(), each.getValue())));
        }
        return deadline;
    }
}
