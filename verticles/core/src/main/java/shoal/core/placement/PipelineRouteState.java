package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;
import org.jspecify.annotations.Nullable;

/** The route that serves, the one that has just broken, and the set-up of the next. */
final class PipelineRouteState {
    /** New requests wait for a failover until it has made no progress for so long. Later ones are refused with the reason. */
    private static final Duration TAKE_OVER = Duration.ofSeconds(30);

    @Nullable PipelineRoute serving;

    /** The route that has just broken. Requests are still accepted, and wait for the next one. */
    @Nullable PipelineRoute interrupted;

    int interruptedContext;

    @Nullable PipelineSetupJob job;

    /** Whether the last node is leaving, so that running answers finish and no new ones start. */
    boolean draining;

    /** How many nodes the next plan waits for. */
    int needed;

    /** No job starts before this time, unless the nodes change. */
    long retryNanos = NEVER;

    String waitingFor = "the bootstrap";
    private final ReconcileContext turn;
    private long advancedNanos = Long.MIN_VALUE;
    private long interruptedUntilNanos = NEVER;

    PipelineRouteState(ReconcileContext turn, int needed) {
        this.turn = turn;
        this.needed = needed;
    }

    long advancedNanos() {
        return advancedNanos;
    }

    long deadlineNanos() {
        return Math.min(Math.min(retryNanos, interruptedUntilNanos), job == null ? NEVER : job.deadlineNanos);
    }

    void tick() {
        if (turn.nowNanos() >= interruptedUntilNanos) {
            interruptedUntilNanos = NEVER;
            interrupted = null;
        }
        if (turn.nowNanos() >= retryNanos) {
            retryNanos = NEVER;
        }
    }

    /** Notes progress of the work on the next route. */
    void advanced() {
        advancedNanos = turn.nowNanos();
        if (interrupted != null) {
            interruptedUntilNanos = turn.after(TAKE_OVER);
        }
    }

    void nodesChanged() {
        retryNanos = NEVER;
        if (job != null) {
            job.outdated = true;
        }
    }

    void suspend(PipelineRoute broken, int context, String message) {
        turn.note(true, message);
        serving = null;
        draining = false;
        interrupted = broken;
        interruptedContext = context;
        interruptedUntilNanos = turn.after(TAKE_OVER);
        retryNanos = NEVER;
        waitingFor = "others to take over; " + message;
        turn.add(new PlacementEffect.Suspend(broken, message));
    }

    void clear() {
        draining = false;
        job = null;
        serving = null;
        interrupted = null;
    }
}
