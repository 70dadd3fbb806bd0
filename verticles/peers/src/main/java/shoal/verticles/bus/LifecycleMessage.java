package shoal.verticles.bus;

import java.util.List;
import java.util.function.Consumer;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** The messages within a process about the start and end of processes, and the nodes that requests wait for. */
public interface LifecycleMessage {
    /** This process has reached a milestone. @param text what happened, for a person to read */
    record Reached(StartupMilestone milestone, String text) {}

    /** A token has passed through every stage. */
    record SwarmReady(String model, List<StageOf> stages, List<StageOf> spares) {}

    /** Which node runs which layers. */
    record StageOf(NodeId node, LayerRange layers) {}

    record Busy() {}

    /** This process is to end: hand over what others gave it to do. */
    record Leave() {}

    /** What this process computes on is gone, and does not come back before it is started again. */
    record DeviceLost(String message) {}

    /** A process of the cluster is gone. */
    record MemberLost(NodeId node) {}

    /** These machines are no longer in the roster, and cannot come back without a new invitation. */
    record MembersRemoved(List<NodeId> machines) {}

    /**
     * A request has come while the swarm is not ready.
     *
     * @param waits is told why it waits, on any thread
     */
    record NeedNodes(Consumer<String> waits) {}
}
