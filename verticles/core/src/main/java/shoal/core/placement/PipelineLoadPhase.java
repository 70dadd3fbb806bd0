package shoal.core.placement;

import java.time.Duration;
import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.ErrorCode;
import shoal.core.placement.PipelineSetupJob.Phase;

/** The middle phases of a pipeline's set-up: makes room on the nodes of a planned route, and has them load their stages. */
record PipelineLoadPhase(
        ReconcileContext turn,
        NodeRegistry registry,
        PipelineRouteState routes,
        LayerLoadController layers,
        ContextCapacity room,
        PipelineCanaryPhase canaryPhase,
        PipelineSetupOutcomes outcomes) {
    /** Loads that tell nothing are looked at so often. */
    static final Duration LOOK_AT_LOADS = Duration.ofSeconds(5);

    /** Loads a new route while none serves. */
    void place(PipelineSetupJob placing, List<LayerRange> cut, List<NodeId> nodes, int context) {
        placing.cut = cut;
        placing.nodes = nodes;
        countContext(placing, context);
        layers.inventory().cutAs(cut);
        layers.inventory().computedBy(nodes);
        routes.waitingFor = "the machines to load their layers";
        clear(placing);
    }

    void move(List<LayerRange> cut, List<NodeId> nodes, String why) {
        move(cut, nodes, 0, why);
    }

    /** Loads what is missing while the current route serves, then switches. @param context as planned; 0 to leave it as it is */
    void move(List<LayerRange> cut, List<NodeId> nodes, int context, String why) {
        turn.note(false, "layers move: " + why);
        routes.draining = false;
        routes.job = new PipelineSetupJob(true);
        routes.job.cut = cut;
        routes.job.nodes = nodes;
        countContext(routes.job, context);
        if (routes.serving != null && room.isCramped(routes.job, routes.serving)) {
            if (!room.isShort(routes.job.context)
                    && !room.easesPaging(routes.job, routes.serving)
                    && !layers.expectsReplan()
                    && !registry.isLeaving(routes.serving)) {
                outcomes.fail(routes.job, PipelineSetupOutcomes.NO_ROOM_FOR_BOTH + ".", false);
                return;
            }
            PipelineRoute old = routes.serving;
            routes.job.prepares = !registry.isLeaving(old)
                    && Holding.stagesOf(cut, nodes).stream()
                            .anyMatch(stage -> !old.runsOn(stage.node())
                                    && !layers.inventory().holds(stage));
            if (!routes.job.prepares) {
                handOver(routes.job, old);
                return;
            }
        }
        clear(routes.job);
    }

    /** Goes back to the broken route if this node, which has just joined, makes that whole again. */
    void returnTo(NodeId node) {
        if (routes.interrupted instanceof PipelineRoute before && before.runsOn(node) && isFetchingAround(before)) {
            turn.note(false, "node " + node.toShortHex() + " is back before others have its layers");
            outcomes.abandon("a node has come back");
            routes.job = new PipelineSetupJob(false);
            place(routes.job, before.cut(), before.nodes(), routes.interruptedContext);
        }
    }

    /** Whether a replacement is still being loaded for a route that could go on with what its nodes have on their disks. */
    private boolean isFetchingAround(PipelineRoute broken) {
        return routes.job != null
                && routes.job.phase == Phase.LOADING
                && !(routes.job.cut.equals(broken.cut()) && routes.job.nodes.equals(broken.nodes()))
                && registry.working().stream().map(Member::id).toList().containsAll(broken.nodes());
    }

    private void handOver(PipelineSetupJob moving, PipelineRoute old) {
        routes.job = null;
        outcomes.interruptForHandOver(old);
        routes.job = new PipelineSetupJob(false);
        place(routes.job, moving.cut, moving.nodes, moving.context);
    }

    private void countContext(PipelineSetupJob running, int planned) {
        running.context = planned == 0 ? layers.inventory().context() : planned;
        if (!running.moves) {
            layers.inventory().countContext(running.context);
        }
    }

    /** A node that lacks the memory for its new layers first drops all that it does not compute. */
    private void clear(PipelineSetupJob running) {
        running.phase = Phase.CLEARING;
        Set<Holding> stay = new HashSet<>(Holding.stagesOf(running.cut, running.nodes));
        if (routes.serving != null) {
            stay.addAll(Holding.stagesOf(routes.serving));
        }
        layers.abandonLoads(running, stay);
        for (NodeId node : new LinkedHashSet<>(running.nodes)) {
            List<Holding> loaded = layers.occupying(node);
            long bytes = Stream.concat(
                            loaded.stream(),
                            stay.stream().filter(holding -> holding.node().equals(node)))
                    .distinct()
                    .mapToLong(holding -> layers.inventory().memory(holding, running.context))
                    .sum();
            if (bytes > registry.memoryBytes(node)) {
                loaded.stream()
                        .filter(holding -> !stay.contains(holding))
                        .forEach(holding -> running.awaited.add(layers.unload(holding)));
            }
        }
        proceed(running);
    }

    /** Enters the next phase once every load or unload of this phase is answered. */
    private void proceed(PipelineSetupJob running) {
        if (running.awaited.isEmpty() && running.phase == Phase.CLEARING && registry.hasAll(running.nodes)) {
            running.phase = Phase.LOADING;
            running.deadlineNanos = turn.after(LOOK_AT_LOADS);
            loadStages(running);
        }
        if (!running.awaited.isEmpty()) {
            return;
        }
        if (running.failure != null || !registry.hasAll(running.nodes)) {
            outcomes.fail(
                    running,
                    Objects.requireNonNullElse(running.failure, "a node that was given layers is gone."),
                    false);
        } else if (running.prepares && routes.serving != null) {
            handOver(running, routes.serving);
        } else if (running.moves) {
            canaryPhase.tryAll(running, List.of(running.nodes));
        } else {
            layers.inventory().computedBy(running.nodes);
            turn.add(new PlacementEffect.Covered(running.cut.size()));
            canaryPhase.tryAll(running, layers.inventory().standing().ways());
        }
    }

    private void loadStages(PipelineSetupJob running) {
        ShardHolders then = layers.inventory().standing(running.cut).computedBy(running.nodes);
        List<Holding> stages = Holding.stagesOf(running.cut, running.nodes);
        for (int shard = 0; shard < stages.size(); shard++) {
            boolean isCramped = running.prepares
                    && routes.serving != null
                    && routes.serving.runsOn(stages.get(shard).node());
            if (!isCramped && (!running.moves || !layers.inventory().holds(stages.get(shard)))) {
                running.awaited.add(
                        layers.loadStage(stages.get(shard), shard, running.moves ? then.besides(shard) : null));
            }
        }
        running.unusable.addAll(running.awaited);
    }

    /** Waiting answers resume as soon as every node has its first layers. */
    void usable(long ticket) {
        PipelineSetupJob loading = routes.job;
        if (loading != null
                && loading.unusable.remove(ticket)
                && loading.unusable.isEmpty()
                && !loading.awaited.isEmpty()
                && !loading.moves
                && loading.failure == null
                && turn.answers() > 0
                && registry.hasAll(loading.nodes)) {
            PipelineRoute early = canaryPhase.launch(loading, loading.nodes);
            turn.note(
                    false,
                    "answers go on while layers still come, epoch "
                            + early.epoch().number());
        }
    }

    /** Returns whether the ticket was open. @param failure null if the load or unload succeeded */
    boolean transferred(long ticket, PlacementInput.@Nullable NotLoaded failure) {
        Holding stage = layers.stageOf(ticket);
        if (!layers.ended(ticket, failure)) {
            return false;
        }
        PipelineSetupJob running = routes.job;
        if (running != null && running.awaited.remove(ticket)) {
            if (stage != null && running.failure == null && failure != null) {
                running.failure = failure.why();
                running.tooLarge = failure.code() == ErrorCode.MEMORY ? stage : null;
                running.unable = failure.code() == ErrorCode.MEMORY ? null : stage.node();
            }
            usable(ticket);
            proceed(running);
        }
        return true;
    }
}
