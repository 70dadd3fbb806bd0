package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import shoal.codec.base.Epoch;
import shoal.codec.base.NodeId;
import shoal.core.placement.PipelineSetupJob.Phase;

/** The last phase of a pipeline's set-up: sends a canary token through one route after another, each under a new epoch. */
final class PipelineCanaryPhase {
    /** The time allowed for a canary, counted from the last word of a stage that it is at work. */
    static final Duration PATIENCE = Duration.ofSeconds(60);

    private static final Duration PATIENCE_WITH_CHOICE = Duration.ofSeconds(5);

    /** A higher epoch from a node is not believed. */
    private static final int MAX_HEARD_EPOCH = 1 << 30;

    private final ReconcileContext turn;
    private final NodeRegistry registry;
    private final PipelineRouteState routes;
    private final PlacementFailures failures;
    private final PipelineSetupOutcomes outcomes;
    private Epoch nextEpoch = Epoch.FIRST;

    PipelineCanaryPhase(
            ReconcileContext turn,
            NodeRegistry registry,
            PipelineRouteState routes,
            PlacementFailures failures,
            PipelineSetupOutcomes outcomes) {
        this.turn = turn;
        this.registry = registry;
        this.routes = routes;
        this.failures = failures;
        this.outcomes = outcomes;
    }

    Epoch newestEpoch() {
        return new Epoch(Math.max(0, nextEpoch.number() - 1));
    }

    void heardOf(Epoch other) {
        if (other.compareTo(nextEpoch) >= 0 && other.number() < MAX_HEARD_EPOCH) {
            nextEpoch = other.next();
        }
    }

    void tryAll(PipelineSetupJob running, List<List<NodeId>> ways) {
        running.phase = Phase.TRYING;
        running.deadlineNanos = NEVER;
        running.untried.addAll(ways);
        running.patience = ways.size() > 1 ? PATIENCE_WITH_CHOICE : PATIENCE;
        if (running.tried == null) {
            tryNext(running, "no way through the machines that are here works.");
        } else if (running.passed) {
            outcomes.use(running.tried, running);
        } else {
            running.deadlineNanos = turn.after(running.patience);
        }
    }

    /** @param why the reason for which the previous route failed */
    private void tryNext(PipelineSetupJob running, String why) {
        String reason = why;
        for (List<NodeId> nodes = running.untried.poll(); nodes != null; nodes = running.untried.poll()) {
            if (registry.hasAll(nodes)) {
                launch(running, nodes);
                running.deadlineNanos = running.withAnswers ? turn.after(running.patience) : NEVER;
                return;
            }
            reason = "a machine that was given layers is gone.";
        }
        if (!running.moves) {
            failures.suspectNext(registry.ids());
        }
        outcomes.fail(running, reason, false);
    }

    PipelineRoute launch(PipelineSetupJob running, List<NodeId> nodes) {
        var way = new PipelineRoute(nextEpoch, running.cut, nodes);
        nextEpoch = nextEpoch.next();
        running.nodes = nodes;
        running.tried = way;
        running.passed = false;
        running.withAnswers = routes.serving == null && turn.answers() > 0;
        var watched = new HashSet<>(nodes);
        if (routes.serving != null) {
            watched.addAll(routes.serving.nodes());
        } else if (running.phase == Phase.TRYING) {
            routes.waitingFor = "the machines to try their layers";
        }
        turn.add(new PlacementEffect.Watch(watched));
        turn.add(
                running.withAnswers
                        ? new PlacementEffect.TryWithAnswers(way)
                        : new PlacementEffect.Try(way, running.patience));
        return way;
    }

    void computing(Epoch epoch) {
        if (routes.job != null && routes.job.tries(epoch)) {
            routes.advanced();
            if (routes.job.phase == Phase.TRYING && routes.job.deadlineNanos != NEVER) {
                routes.job.deadlineNanos = turn.after(routes.job.patience);
            }
        }
    }

    /** Returns whether the job has ended by that. */
    boolean passed(Epoch epoch) {
        PipelineSetupJob running = routes.job;
        if (running == null || running.tried == null || !running.tries(epoch)) {
            return false;
        }
        running.passed = true;
        if (running.phase == Phase.TRYING) {
            outcomes.use(running.tried, running);
            return true;
        }
        return false;
    }

    /** Returns whether the job has ended by that, or has gone on to another route. */
    boolean notPassed(Epoch epoch, String why) {
        PipelineSetupJob running = routes.job;
        if (running == null || !running.tries(epoch)) {
            return false;
        }
        running.tried = null;
        if (running.phase != Phase.TRYING) {
            return false;
        }
        running.deadlineNanos = NEVER;
        if (running.outdated) {
            outcomes.fail(running, why, false);
        } else {
            turn.note(true, why);
            tryNext(running, why);
        }
        return true;
    }
}
