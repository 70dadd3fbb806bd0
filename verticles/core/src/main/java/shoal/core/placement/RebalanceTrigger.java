package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/** Decides when a better placement is searched for, and whether the search's result is still of use. */
final class RebalanceTrigger {
    private static final Duration LOOK_AGAIN = Duration.ofSeconds(10);
    /** So long after the last request or change of nodes, their speeds are known, and no better placement is looked for. */
    private static final Duration SETTLING = Duration.ofMinutes(2);

    /** A plan for many unlike nodes takes long, so the pause after a search is at least this multiple of it. */
    private static final long PAUSE_TO_SEARCH = 50;

    /** So long after a loss, the pipelines of a load stay as they are. Their answers are recovering, and the machine may only be restarting. */
    private static final Duration RECOVERY = Duration.ofSeconds(90);

    private final ReconcileContext turn;
    private final NodeRegistry registry;
    private final PipelineRouteState routes;
    private final @Nullable Integer placedFor;
    private final ConcurrencyEstimator concurrency = new ConcurrencyEstimator();
    /** The route for which a better one is being searched, and the search's ticket. */
    private @Nullable PipelineRoute improving;

    private long improvingTicket;
    /** What that search has found for the other nodes. */
    private @Nullable Layout proposed;

    private boolean improvementDue;

    /** A better placement that was tried. It is not tried again until something changes. */
    private List<Holding> refused = List.of();

    private long lookNanos = NEVER;
    private long settledNanos;
    private long sampleNanos;
    private long recoveredNanos = Long.MIN_VALUE;

    /** @param placedFor as {@link PlacementReconciler.Settings#placedFor} */
    RebalanceTrigger(
            ReconcileContext turn, NodeRegistry registry, PipelineRouteState routes, @Nullable Integer placedFor) {
        this.turn = turn;
        this.registry = registry;
        this.routes = routes;
        this.placedFor = placedFor;
    }

    int sequences() {
        return Objects.requireNonNullElse(placedFor, concurrency.sequences());
    }

    long deadlineNanos() {
        return lookNanos;
    }

    void searchSoon() {
        improvementDue = true;
    }

    void lost() {
        recoveredNanos = turn.after(RECOVERY);
    }

    boolean isRecovering() {
        return turn.nowNanos() < recoveredNanos;
    }

    void forgetRefused() {
        refused = List.of();
    }

    void unsettle() {
        settledNanos = turn.after(SETTLING);
        if (lookNanos == NEVER && routes.serving != null) {
            lookNanos = turn.after(LOOK_AGAIN);
        } else if (turn.nowNanos() >= sampleNanos && lookNanos != NEVER && lookNanos > turn.after(LOOK_AGAIN)) {
            sample(); // The pause after a long search must not hide the demand from the next one.
        }
    }

    private void sample() {
        sampleNanos = turn.after(LOOK_AGAIN);
        concurrency.sample(turn.answers());
    }

    void tick() {
        if (turn.nowNanos() >= lookNanos) {
            boolean isSettled = turn.answers() == 0
                    && routes.job == null
                    && (turn.nowNanos() >= settledNanos || registry.working().size() < 2);
            lookNanos = isSettled ? NEVER : turn.after(LOOK_AGAIN);
            sample();
            improvementDue = true;
        }
    }

    void searchIfDue(PipelineRoute way) {
        if (improvementDue && improving == null && registry.leaving().isEmpty()) {
            improvementDue = false;
            improving = way;
            improvingTicket = turn.nextTicket();
            turn.add(new PlacementEffect.Improve(improvingTicket, way, sequences()));
        }
    }

    boolean isSearch(long ticket) {
        return ticket == improvingTicket;
    }

    void searchFailed() {
        improving = null;
    }

    void propose(long ticket, @Nullable Layout layout) {
        proposed = isSearch(ticket) ? layout : proposed;
    }

    @Nullable Layout takeLayout() {
        Layout layout = proposed;
        proposed = null;
        return layout;
    }

    /** Whether the route that the search began with still serves undisturbed. */
    boolean isCurrent() {
        return improving == routes.serving
                && routes.job == null
                && registry.leaving().isEmpty();
    }

    /** Whether it follows the requests, and not a number that the user has set. */
    boolean followsDemand() {
        return placedFor == null;
    }

    /** Ends the search, and returns whether to move to what it has found. */
    boolean accepts(PlacementInput.Planned plan, Predicate<PlacementInput.Planned> isPossible) {
        boolean current = isCurrent();
        improvementDue |= !current; // An answer may be waiting for what it was to find.
        improving = null;
        lookNanos = Math.max(lookNanos, turn.nowNanos() + PAUSE_TO_SEARCH * plan.searchNanos());
        List<Holding> better = Holding.stagesOf(plan.cut(), plan.nodes());
        if (current && !better.isEmpty() && !better.equals(refused) && isPossible.test(plan)) {
            refused = better;
            return true;
        }
        return false;
    }
}
