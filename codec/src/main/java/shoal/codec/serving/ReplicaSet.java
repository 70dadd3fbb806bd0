package shoal.codec.serving;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.function.BiPredicate;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Contact;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.internal.base.Arithmetic;
import shoal.codec.internal.pipeline.PipelineSpeed;
import shoal.codec.internal.pipeline.SchedulerCounters;
import shoal.codec.pipeline.Scheduler;
import shoal.codec.pipeline.Way;
import shoal.codec.prefix.PageHashes;

/**
 * An engine's pipelines (ADR 73): the primary, and the replicas that it opens on spares once requests overlap. No two share a node. A
 * replica does not fail over: it closes, and its requests go on in the others.
 */
final class ReplicaSet {
    /** While requests run, the nodes' reports are read again at this interval. */
    private static final long SURVEY_NANOS = Duration.ofSeconds(1).toNanos();
    /** An idle replica costs only its prefix cache, which serves its conversations' next turns. */
    private static final long IDLE_NANOS = Duration.ofMinutes(10).toNanos();
    /** The nodes of a replica that has failed are left out for so long. */
    private static final long SETBACK_NANOS = Duration.ofSeconds(20).toNanos();
    /** A replica that seemed slow gets no work that would correct that, so its measurements expire. */
    private static final long MEASURED_NANOS = Duration.ofMinutes(1).toNanos();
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
    private Predicate<NodeId> usable = _ -> true;
    private BiPredicate<NodeId, LayerRange> kept = (_, _) -> true;
    private Set<NodeId> watched = Set.of();
    private boolean couldOpenMore;
    private boolean useAllMachines;
    private boolean hasNews;
    private long failovers;
    private long surveyNanos = Long.MIN_VALUE;

    /** A replica's hold on its nodes. */
    private final class Hold implements ModelReplica.Owner {
        final Pipeline pipeline;
        /** Its time for a token over the primary's, by the nodes' reports. */
        double slowdown = 1;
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
            fail(why, SETBACK_NANOS);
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

    /** Names the nodes that may be given work beyond the placement, and the layers that they keep. */
    void useOnly(Predicate<NodeId> nodes, BiPredicate<NodeId, LayerRange> layers) {
        kept = layers;
        usable = nodes;
    }

    Set<NodeId> nodes() {
        return nodesOf(ModelReplica::stands);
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

    /** Whether the replicas leave nothing to gain by spreading the primary's layers. */
    boolean useAllMachines() {
        return useAllMachines && !holds.isEmpty();
    }

    boolean takesRequests(ModelReplica replica) {
        return replica.stands() && !(holds.get(replica) instanceof Hold hold && (hold.drains || hold.failure != null));
    }

    /** The placement has chosen the primary as the fastest, so noise never draws a lone request away from it. */
    PipelineSpeed speed(ModelReplica replica) {
        PipelineSpeed measured = primary.scheduler.workload().speed();
        PipelineSpeed first = Objects.requireNonNullElse(measured, PipelineSpeed.ASSUMED);
        if (!(holds.get(replica) instanceof Hold hold)) {
            return first;
        }
        return (measured != null
                                && replica.idleNanos() < MEASURED_NANOS
                                && replica.scheduler.workload().speed() instanceof PipelineSpeed own
                        ? own
                        : first.slowerBy(hold.slowdown))
                .noFasterThan(first);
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
        return asker.stages.runOn(node) || usable.test(node);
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
                    .anyMatch(hop -> primary.stages.runOn(hop.node().id()))) {
                hold.fail("the layers move to other nodes", 0);
            } else if (!hold.pipeline.hops().stream()
                    .allMatch(hop -> usable.test(hop.node().id()))) {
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
    }

    private void survey(int wanted) {
        Pipeline placed = primary.stages.pipeline();
        var routes = new ReplicaPlanner(
                context.world().holders(placed).holders(),
                placed.hops().getLast().shard().layers().last() + 1);
        barred.values().removeIf(until -> context.nowNanos() >= until);
        var possible =
                new ArrayList<>(all.stream().map(each -> each.stages.pipeline()).toList());
        var taken = new HashSet<NodeId>();
        possible.forEach(each -> taken.addAll(each.nodes()));
        while (routes.fastest(holder -> !taken.contains(holder.node().id()) && isFree(holder)) instanceof Way way
                && context.world().pipeline(way) instanceof Pipeline pipeline) {
            possible.add(pipeline);
            taken.addAll(pipeline.nodes());
            if (all.size() < wanted) {
                open(pipeline);
            }
        }
        couldOpenMore = possible.size() > all.size();
        holds.forEach((replica, hold) -> {
            hold.slowdown = routes.time(hold.pipeline) / routes.time(placed);
            hold.drains |= !hold.pipeline.nodes().stream().allMatch(routes::has);
            replica.stages.replicateTo(sparesOf(replica));
        });
        useAllMachines = routes.utilisation(possible) >= utilisationOfOnePipeline(taken.size());
    }

    /** The share of their speed that so many machines reach in one pipeline. Layers are whole, and twelve stages wait half of the time. */
    private static double utilisationOfOnePipeline(int machines) {
        return Math.min(0.85, 1.1 - 0.05 * machines);
    }

    private void open(Pipeline pipeline) {
        var hold = new Hold(pipeline);
        var replica = new ModelReplica(context.world().nextId(), context, this, requests, hold);
        all.add(replica);
        holds.put(replica, hold);
        replica.move(pipeline, false);
    }

    /** A node would load layers again that it has dropped for another model. */
    private boolean isFree(LayerHolders.Holder holder) {
        NodeId node = holder.node().id();
        return usable.test(node) && kept.test(node, holder.layers()) && !barred.containsKey(node);
    }

    /** Each replica's KV backups go to the pipeline before it, so that no machine gets those of all. */
    private List<@Nullable Contact> sparesOf(ModelReplica replica) {
        Pipeline before = all.get(all.indexOf(replica) - 1).stages.pipeline();
        var spares = new ArrayList<@Nullable Contact>();
        for (Pipeline.Hop hop : replica.stages.pipeline().hops()) {
            Pipeline.Hop other = before.hopOf(hop.shard().layers().first());
            spares.add(
                    other.shard().layers().equals(hop.shard().layers())
                                    && context.world().trusts(other.node().id())
                            ? other.node()
                            : null);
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
                host.feed(new Scheduler.Input.Tick());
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
