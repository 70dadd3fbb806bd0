package shoal.core.placement;

import static shoal.core.placement.ReconcileContext.NEVER;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** One attempt to set up a pipeline along a route through the nodes. {@link PlacementReconciler} draws its phases. */
final class PipelineSetupJob {
    enum Phase {
        GATHERING,
        PLANNING,
        CLEARING,
        LOADING,
        TRYING
    }

    /** Whether an old route was serving when the job began. */
    final boolean moves;

    final Set<Long> awaited = new HashSet<>();
    final Set<Long> unusable = new HashSet<>();
    final ArrayDeque<List<NodeId>> untried = new ArrayDeque<>();
    Phase phase = Phase.PLANNING;
    List<LayerRange> cut = List.of();
    List<NodeId> nodes = List.of();
    Set<NodeId> leaving = Set.of();
    Duration patience = PipelineCanaryPhase.PATIENCE;

    /** Whether it loads only the nodes that compute nothing yet. The others have no room before answers wait. */
    boolean prepares;

    /** The positions that its stages need room for. */
    int context;

    @Nullable String failure;

    /** The layers whose load is that failure, if their node had no room for them. */
    @Nullable Holding tooLarge;

    /** The node whose load is that failure, if it has another cause. */
    @Nullable NodeId unable;

    /** Whether a node joined or left during the job, so that its failure says nothing about the next attempt. */
    boolean outdated;

    /** During LOADING, this is the route that waiting answers take while its last layers still arrive. */
    @Nullable PipelineRoute tried;

    boolean withAnswers;
    boolean passed;
    long deadlineNanos = NEVER;

    PipelineSetupJob(boolean moves) {
        this.moves = moves;
    }

    boolean tries(Epoch epoch) {
        return tried != null && tried.epoch().equals(epoch);
    }
}
