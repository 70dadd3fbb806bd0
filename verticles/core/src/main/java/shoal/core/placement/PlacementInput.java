package shoal.core.placement;

import java.util.List;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Command;
import shoal.codec.wire.ErrorCode;

/** What can happen to {@link PlacementReconciler}. */
public sealed interface PlacementInput {
    /** The model is known; this comes once. @param cut its shards, or any first cut of an unsplit one */
    record Found(ModelParts parts, List<LayerRange> cut) implements PlacementInput {}

    /** These compute, as another coordinator has placed them. */
    record Inherit(List<LayerRange> cut, List<NodeId> nodes) implements PlacementInput {}

    /** This coordinator gives the work from now on. */
    record Work() implements PlacementInput {}

    /** Another coordinator gives the work. */
    record Rest() implements PlacementInput {}

    /** A node is new, is there again, or has ended its rest. */
    record Came(Member node) implements PlacementInput {}

    /** A known node has reported again. */
    record Described(Member node) implements PlacementInput {}

    /** A node has not answered a question. It gets no new work, but may still compute. */
    record Silent(NodeId node) implements PlacementInput {}

    /** A node has died, is cut off, or was removed from the swarm. */
    record Went(NodeId node, String why) implements PlacementInput {}

    record WantsToLeave(NodeId node) implements PlacementInput {}

    /** A node computes much slower than it did. */
    record Slow(NodeId node) implements PlacementInput {}

    /** A node may be at fault for a failed check, though nothing is proven. A spare takes its place, if there is one. */
    record Doubted(NodeId node, String why) implements PlacementInput {}

    /** A way does not work, though no node is known to be lost. */
    record Faulty(Epoch epoch) implements PlacementInput {}

    /** A node knows of this epoch, perhaps from another coordinator. */
    record HeardOf(Epoch epoch) implements PlacementInput {}

    /**
     * @param cut empty if an improvement was asked for and there is none
     * @param context the positions that the plan leaves room for; 0 if it does not count them
     */
    record Planned(long ticket, List<LayerRange> cut, List<NodeId> nodes, long searchNanos, int context)
            implements PlacementInput {}

    /** A node has told how far it is with fetching layers. */
    record Fetching(NodeId node, Command.ShardProgress progress) implements PlacementInput {}

    /** A stage of this epoch is still at work. */
    record Computing(Epoch epoch) implements PlacementInput {}

    /** @param impossible whether the nodes cannot hold the model; otherwise the planning itself failed */
    record NotPlanned(long ticket, String why, boolean impossible) implements PlacementInput {}

    /** The first layers of a load can be computed, while the others still come. */
    record Usable(long ticket) implements PlacementInput {}

    /** A load or an unload is done. */
    record Loaded(long ticket) implements PlacementInput {}

    /** @param code {@link ErrorCode#MEMORY} if the node has no room for the layers */
    record NotLoaded(long ticket, String why, ErrorCode code) implements PlacementInput {}

    /** The canary token has passed every stage. */
    record Passed(Epoch epoch) implements PlacementInput {}

    /** The stages of this route hold sequences of so many positions. */
    record Offered(Epoch epoch, int context) implements PlacementInput {}

    record NotPassed(Epoch epoch, String why) implements PlacementInput {}

    /** An answer is too long for the route that serves, and waits for a placement with more room. */
    record Outgrown() implements PlacementInput {}

    /** A request has come. */
    record Asked() implements PlacementInput {}

    /**
     * Other models have come to the nodes' memory, have left it, or need it.
     *
     * @param lean whether spares must make room
     * @param differs whether the stages now have much more or less room for their KV caches than they offered
     */
    record Room(boolean lean, boolean differs) implements PlacementInput {}

    record Tick() implements PlacementInput {}
}
