package shoal.core.placement;

import java.util.List;
import java.util.Set;
import shoal.codec.base.NodeId;
import shoal.core.placement.PipelineSetupJob.Phase;

/** Ends a pipeline's set-up: its route is put to use, or the set-up fails, or a loss overtakes it. */
record PipelineSetupOutcomes(
        ReconcileContext turn,
        NodeRegistry registry,
        PipelineRouteState routes,
        LayerLoadController layers,
        PlacementFailures failures,
        ContextCapacity room,
        RebalanceTrigger rebalancing) {
    static final String NO_ROOM_FOR_BOTH = "no node has room for its old and its new layers at once";

    void use(PipelineRoute way, PipelineSetupJob running) {
        if (!registry.hasAll(way.nodes())) {
            fail(running, "a node was lost just after the canary token had passed.", false);
            return;
        }
        if (routes.serving != null) {
            turn.add(new PlacementEffect.Suspend(routes.serving, "layers move to another node"));
        }
        routes.job = null;
        routes.serving = way;
        routes.interrupted = null;
        failures.clear();
        routes.needed = 1; // From now on, the remaining nodes must suffice.
        rebalancing.forgetRefused();
        rebalancing.unsettle();
        turn.tellWaiting("");
        if (running.context > 0) {
            layers.inventory().countContext(running.context);
        }
        layers.inventory().cutAs(way.cut());
        Holding.stagesOf(way).forEach(layers.inventory()::add);
        layers.inventory().computedBy(way.nodes());
        layers.follow(way);
        turn.add(new PlacementEffect.Watch(Set.copyOf(way.nodes())));
        int beforeSpares = turn.effects().size();
        layers.unloadUnwanted();
        room.switchedTo(way);
        ShardHolders now = layers.inventory().standing();
        layers.makeSpares();
        turn.effects()
                .add(
                        beforeSpares,
                        new PlacementEffect.Use(way, layers.inventory().planned()));
        for (int shard = 0; shard < way.cut().size(); shard++) {
            List<NodeId> holders = now.holders().get(shard);
            for (NodeId spare : holders.subList(1, holders.size())) {
                turn.add(new PlacementEffect.Introduce(spare, shard, way.cut().get(shard), now.besides(shard)));
            }
        }
    }

    void fail(PipelineSetupJob failed, String why, boolean impossible) {
        routes.job = null;
        layers.tidySoon();
        layers.expect(null);
        if (routes.serving != null && failed.tooLarge != null && registry.isLeaving(routes.serving)) {
            interruptForHandOver(routes.serving);
        } else if (routes.serving != null) {
            turn.note(true, "layers stay where they are: " + why);
            turn.add(new PlacementEffect.Watch(Set.copyOf(routes.serving.nodes())));
            routes.retryNanos = turn.after(PlacementReconciler.RETRY);
        } else if (!failed.outdated && !failed.moves) {
            if (!why.equals(failures.why())) {
                turn.note(true, PlacementReconciler.retryNotice(why));
            }
            failures.add(failed, why, impossible);
            if (routes.interrupted != null && failures.lacksMemory()) {
                turn.tellWaiting(
                        "the swarm waits for a node to join: those that are left cannot hold the model. Start a node.");
            }
            routes.retryNanos = turn.after(PlacementReconciler.RETRY);
        }
    }

    void abandon(String why) {
        if (routes.job != null && routes.job.tried != null && routes.job.withAnswers) {
            turn.add(new PlacementEffect.Suspend(routes.job.tried, why));
        }
        routes.job = null;
        layers.tidySoon();
    }

    void interrupt(PipelineRoute broken, String message) {
        routes.suspend(broken, layers.inventory().context(), message);
        if (routes.job != null && routes.job.phase != Phase.TRYING) {
            routes.job = null; // A move may load for an hour, and answers wait now.
            layers.tidySoon();
        }
    }

    void interruptForHandOver(PipelineRoute old) {
        interrupt(old, NO_ROOM_FOR_BOTH + ", so answers wait for the hand-over");
        registry.leaving().forEach(layers.inventory()::without);
    }
}
