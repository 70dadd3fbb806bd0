package shoal.core.placement;

import java.time.Duration;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Urgency;

/**
 * An action for the driver of {@link PlacementReconciler}. An effect with a ticket must be answered by an input with that ticket.
 */
public sealed interface PlacementEffect {
    /** Look for more nodes. */
    record Discover() implements PlacementEffect {}

    /**
     * Ask the nodes what they hold, and place the layers on those that take work.
     *
     * @param cut the present one
     * @param keep whether what nodes hold comes before speed
     * @param suspect a node to leave out if the others can hold the model
     */
    record Plan(
            long ticket,
            List<LayerRange> cut,
            int sequences,
            boolean keep,
            @Nullable NodeId suspect) implements PlacementEffect {}

    /** Look for a placement that {@link RebalancePolicy} prefers to this route. */
    record Improve(long ticket, PipelineRoute way, int sequences) implements PlacementEffect {}

    /** Plan for a while as if this node were slower than it says. */
    record Distrust(NodeId node) implements PlacementEffect {}

    /**
     * Have a node load layers.
     *
     * @param shard their index in the cut
     * @param neighbours null if answers wait for the layers; otherwise the node also warms them up and connects to these
     */
    record Load(
            long ticket,
            NodeId node,
            int shard,
            LayerRange layers,
            @Nullable List<NodeId> neighbours,
            Urgency urgency) implements PlacementEffect {
        /** Layers that are going to compute. */
        public Load(long ticket, NodeId node, int shard, LayerRange layers, @Nullable List<NodeId> neighbours) {
            this(ticket, node, shard, layers, neighbours, neighbours == null ? Urgency.NOW : Urgency.SOON);
        }
    }

    record Unload(long ticket, NodeId node, LayerRange layers) implements PlacementEffect {}

    /** Have a spare connect to the nodes that would be next to it. */
    record Introduce(NodeId node, int shard, LayerRange layers, List<NodeId> neighbours) implements PlacementEffect {}

    /** Every shard of a new placement is loaded. */
    record Covered(int shards) implements PlacementEffect {}

    /** Send a canary token along a route while no answer depends on it, and give up after this time. */
    record Try(PipelineRoute way, Duration patience) implements PlacementEffect {}

    /** Send a canary along a route, with the waiting answers right behind it. */
    record TryWithAnswers(PipelineRoute way) implements PlacementEffect {}

    /**
     * All answers take this route from now on.
     *
     * @param planned the holdings once the spares are loaded
     */
    record Use(PipelineRoute way, ShardHolders planned) implements PlacementEffect {}

    /** The answers on this route wait for the next one. */
    record Suspend(PipelineRoute way, String why) implements PlacementEffect {}

    /** For each stage the node that gets copies of its keys and values, or null. */
    record StandBy(List<@Nullable NodeId> spares) implements PlacementEffect {}

    /** Watch these nodes closely, and all others loosely. */
    record Watch(Set<NodeId> nodes) implements PlacementEffect {}

    /** A node that wants to leave or to rest may do so. */
    record Relieve(NodeId node) implements PlacementEffect {}

    /** Notify requests that no failover is in progress. An empty reason ends that state. */
    record Waiting(String reason) implements PlacementEffect {}

    /** A line for the log. */
    record Note(boolean warning, String text) implements PlacementEffect {}
}
