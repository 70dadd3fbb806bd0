package shoal.codec.pipeline;

import java.time.Duration;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.Machine;

/**
 * Keeps a pipeline up while nodes join, leave, die and pause: placement, failover and draining. A {@link Way} is a route through the nodes.
 *
 * <p>At most one set-up of a pipeline runs at a time, and it ends when a canary token has passed a new way. During a move the old way serves
 * until the new one is proven. Between set-ups, idle nodes load spares. Answers to abandoned set-ups are known by their tickets and epochs.
 */
public final class Upkeep implements Machine<UpkeepInput, UpkeepEffect> {
    public static final Duration RETRY = Duration.ofSeconds(1);

    /**
     * @param nodes how many nodes to wait for before the first placement
     * @param spares whether idle nodes load spare layers
     * @param placedFor as {@link PlacementPlanner.Question#sequences}; null to follow the demand
     */
    public record Settings(
            int nodes, boolean spares, @Nullable Integer placedFor) {}

    private final PlacementReconciler reconciler;

    /** @param answers a gauge of the answers that run or wait */
    public Upkeep(Settings settings, IntSupplier answers) {
        this(settings, answers, () -> false);
    }

    /** @param prefillsLongPrompt whether a move now would interrupt much work */
    public Upkeep(Settings settings, IntSupplier answers, BooleanSupplier prefillsLongPrompt) {
        reconciler = new PlacementReconciler(settings, answers, prefillsLongPrompt);
    }

    /** The log line for a failure that is tried again after {@link #RETRY}. */
    public static String retryNotice(String why) {
        return "not ready: " + why + (why.endsWith(".") ? "" : ".") + " Trying again every " + RETRY.toMillis()
                + " ms.";
    }

    /** Returns the route that is ready now, or null. */
    public @Nullable Way ready() {
        return reconciler.ready();
    }

    /** Returns the route that accepts requests, because it is ready or a failover is under way; otherwise null. */
    public @Nullable Way accepting() {
        return reconciler.accepting();
    }

    /** Explains in a sentence why no route is ready. */
    public String whyNotReady() {
        return reconciler.whyNotReady();
    }

    /** Tells of the load that the next route waits for, as a sentence without a full stop; empty if there is none. */
    public String awaited() {
        return reconciler.awaited();
    }

    /** When the work on the next route last made progress: bytes came, layers were opened, or a stage computed. */
    public long advancedNanos() {
        return reconciler.advancedNanos();
    }

    /** Returns whether another node must join first, because the nodes are too few or have too little memory. */
    public boolean waitsForNodes() {
        return reconciler.waitsForNodes();
    }

    /** Whether the last attempt found too little memory, and the present one has found no more. */
    public boolean lacksMemory() {
        return reconciler.lacksMemory();
    }

    /** Whether it plans anew only because another model has taken a node's memory first. */
    public boolean wasOutrun() {
        return reconciler.wasOutrun();
    }

    /** Whether no route is in sight, as opposed to one whose layers are loading. */
    public boolean isStuck() {
        return reconciler.isStuck();
    }

    public boolean isPlanning() {
        return reconciler.isPlanning();
    }

    /** Returns the newest epoch that this or another coordinator has issued. */
    public Epoch epoch() {
        return reconciler.epoch();
    }

    /** Returns the number of concurrent sequences that the placement is optimised for. */
    public int sequences() {
        return reconciler.sequences();
    }

    /** The context that the planner found room for; 0 before the model is known. A node's own setting may allow less. */
    public int plannedContext() {
        return reconciler.plannedContext();
    }

    /** Whether only the memory of the stages limits their context, so that another placement can lengthen it. */
    public boolean isBoundByMemory() {
        return reconciler.isBoundByMemory();
    }

    /** False once nothing has changed and nothing was asked for a while. */
    public boolean looksForBetter() {
        return reconciler.looksForBetter();
    }

    /** The machine behind this class, with what it has beyond the released members. */
    public PlacementReconciler reconciler() {
        return reconciler;
    }

    @Override
    public List<UpkeepEffect> handle(UpkeepInput input, long now) {
        return reconciler.handle(input, now);
    }

    @Override
    public long deadlineNanos() {
        return reconciler.deadlineNanos();
    }
}
