package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;
import shoal.core.placement.PipelineSetupJob.Phase;

/** The first phases of a pipeline's set-up: waits for nodes, and finds the next route among the spares or by asking for a plan. */
record PipelinePlanPhase(
        ReconcileContext turn,
        NodeRegistry registry,
        PipelineRouteState routes,
        LayerLoadController layers,
        PlacementFailures failures,
        ContextCapacity room,
        RebalanceTrigger rebalancing,
        PipelineLoadPhase loading,
        PipelineCanaryPhase canaryPhase,
        PipelineSetupOutcomes outcomes) {
    private static final Duration DISCOVERY = Duration.ofMillis(300);
    private static final Duration DRAINING = Duration.ofMillis(100);

    /** Begins a job if no route serves or one of its nodes wants to leave, and goes on with a job that waits for nodes. */
    void tend() {
        if (routes.job != null && routes.job.phase == Phase.GATHERING) {
            gather(routes.job);
        }
        if (routes.job == null && routes.retryNanos == NEVER) {
            if (routes.serving == null) {
                restore();
            } else if (registry.isLeaving(routes.serving)) {
                handOver(routes.serving);
            }
        }
    }

    private void restore() {
        var restoring = new PipelineSetupJob(false);
        routes.job = restoring;
        if (layers.inventory().standing().isWhole() && !failures.haveAllRoutesFailed()) {
            restoring.cut = layers.inventory().cut();
            canaryPhase.tryAll(restoring, layers.inventory().standing().ways());
        } else {
            restoring.phase = Phase.GATHERING;
            gather(restoring);
        }
    }

    private void gather(PipelineSetupJob gathering) {
        int here = registry.working().size();
        if (registry.isGrowing(turn.nowNanos())
                && routes.interrupted == null
                && layers.inventory().isEmpty()) {
            gathering.deadlineNanos = turn.after(DISCOVERY);
            routes.waitingFor = "the machines that are starting";
            routes.advanced();
            return;
        }
        if (here >= routes.needed) {
            gathering.deadlineNanos = NEVER;
            gathering.outdated = false;
            plan(gathering, !layers.inventory().isEmpty(), failures.takeSuspect());
            return;
        }
        String missing = (routes.needed == 1 ? "a node" : routes.needed + " nodes") + " to join, and has " + here
                + registry.unfit();
        if (gathering.deadlineNanos == NEVER) {
            gathering.deadlineNanos = turn.after(DISCOVERY);
            turn.add(new PlacementEffect.Discover());
        }
        if (!missing.equals(routes.waitingFor)) {
            routes.waitingFor = missing;
            turn.note(false, "waiting for " + missing);
        }
    }

    private void handOver(PipelineRoute way) {
        List<NodeId> others = layers.inventory().standing().computingWithout(registry.leaving());
        if (others != null) {
            loading.move(way.cut(), others, "hands over");
        } else {
            routes.job = new PipelineSetupJob(true);
            routes.job.leaving = registry.leaving();
            plan(routes.job, true, null);
        }
    }

    /** Returns whether the node has no spare, so that a better placement must be searched for. */
    boolean slow(NodeId node) {
        PipelineRoute way = routes.serving;
        if (way == null || routes.job != null || !way.runsOn(node)) {
            return false;
        }
        List<NodeId> others = layers.inventory().standing().computingWithout(Set.of(node));
        turn.note(
                true,
                "node " + node.toShortHex() + ", which runs layers " + way.layersOf(node)
                        + ", computes much slower than it did" + (others == null ? "; it has no spare" : ""));
        turn.add(new PlacementEffect.Distrust(node));
        if (others != null) {
            loading.move(way.cut(), others, "node " + node.toShortHex() + " is slow");
        } else {
            rebalancing.searchSoon();
        }
        return others == null;
    }

    void doubted(NodeId node, String why) {
        PipelineRoute way = routes.serving;
        if (way != null && routes.job == null && way.runsOn(node)) {
            List<NodeId> others = layers.inventory().standing().computingWithout(Set.of(node));
            if (others != null) {
                loading.move(way.cut(), others, "node " + node.toShortHex() + " is in doubt: " + why);
            }
        }
    }

    private void plan(PipelineSetupJob planning, boolean keep, @Nullable NodeId without) {
        planning.phase = Phase.PLANNING;
        long ticket = turn.nextTicket();
        planning.awaited.add(ticket);
        turn.add(new PlacementEffect.Plan(ticket, layers.inventory().cut(), rebalancing.sequences(), keep, without));
    }

    /** Returns whether the plan was still awaited. */
    boolean planned(PlacementInput.Planned plan) {
        PipelineSetupJob planning = routes.job;
        if (rebalancing.isSearch(plan.ticket())) {
            improved(plan);
            room.searched();
        } else if (planning == null || !planning.awaited.remove(plan.ticket())) {
            return false;
        } else if (!isPossible(plan)) {
            outcomes.fail(planning, "a node that was given layers is gone.", false);
        } else if (planning.moves) {
            routes.job = null;
            if (planning.leaving.equals(registry.leaving())) {
                loading.move(plan.cut(), plan.nodes(), plan.context(), "hands over");
            }
        } else {
            loading.place(planning, plan.cut(), plan.nodes(), plan.context());
        }
        return true;
    }

    private boolean isPossible(PlacementInput.Planned plan) {
        return registry.hasAll(plan.nodes())
                && Holding.stagesOf(plan.cut(), plan.nodes()).stream().allMatch(layers.inventory()::allows);
    }

    /** A move for speed waits for a long prompt, which it would interrupt, and whose load distorts the nodes' measured speeds. Among nodes that page, it waits for any answer, since a new stage begins without its experts. */
    private boolean canWait(PlacementInput.Planned plan) {
        return !room.isShort(plan.context())
                && routes.serving instanceof PipelineRoute way
                && (turn.prefillsLongPrompt()
                        || turn.answers() > 0
                                && room.pages(Holding.stagesOf(way), plan.context())
                                && room.pages(Holding.stagesOf(plan.cut(), plan.nodes()), plan.context()))
                && way.nodes().stream()
                        .allMatch(node ->
                                registry.memoryBytes(node) > 0); // A machine that stands back for its user offers none.
    }

    private void improved(PlacementInput.Planned plan) {
        Layout layout = rebalancing.takeLayout();
        boolean isCurrent = rebalancing.isCurrent();
        if (rebalancing.accepts(plan, better -> isPossible(better) && !canWait(better))) {
            layers.expect(layout);
            tell(layout);
            loading.move(
                    plan.cut(),
                    plan.nodes(),
                    plan.context(),
                    room.isShort(plan.context()) ? "that gives a longer context" : "that suits the machines better");
        } else if (layout != null && plan.cut().isEmpty() && isCurrent) {
            tell(layout);
            layers.adopt(layout);
        }
    }

    private void tell(@Nullable Layout layout) {
        if (layout != null
                && layout.requests() > 1
                && !layout.replicas().equals(layers.layout().replicas())) {
            turn.note(
                    false,
                    "the machines are laid out for " + layout.requests() + " requests, in "
                            + (layout.replicas().isEmpty()
                                    ? "one pipeline"
                                    : layout.replicas().size() + 1 + " pipelines"));
        }
    }

    /** Returns whether the plan was still awaited. */
    boolean notPlanned(PlacementInput.NotPlanned refusal) {
        PipelineSetupJob planning = routes.job;
        if (rebalancing.isSearch(refusal.ticket())) {
            rebalancing.searchFailed();
        } else if (planning == null || !planning.awaited.remove(refusal.ticket())) {
            return false;
        } else if (planning.moves
                && refusal.impossible()
                && !planning.outdated
                && planning.leaving.equals(registry.leaving())) {
            routes.job = null;
            drain();
        } else {
            outcomes.fail(planning, refusal.why(), refusal.impossible());
        }
        return true;
    }

    /** Stops accepting requests, because no node can take over from one that is leaving. */
    private void drain() {
        if (!routes.draining) {
            turn.note(true, "a node is leaving and no other can take over its layers; no new requests are taken");
        }
        routes.waitingFor = "nodes to join";
        routes.draining = turn.answers() > 0;
        if (routes.draining) {
            routes.retryNanos = turn.after(DRAINING);
        } else {
            routes.serving = null;
            turn.add(new PlacementEffect.Watch(Set.of()));
        }
    }
}
