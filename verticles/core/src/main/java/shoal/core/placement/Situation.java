package shoal.core.placement;

import java.util.List;
import java.util.Map;
import java.util.Set;
import shoal.codec.base.NodeId;

/**
 * What a coordinator knows of its load and its replicas when it asks for a plan.
 *
 * @param demand {@link Demand#LONE} also where replicas could not take the load
 * @param layout the plan that is in force
 * @param replicas those that the loaded layers allow now
 * @param interchangeable the nodes that may answer as replicas, and give the same bits with any cut
 * @param isUnsettled whether the last plan cannot be judged now, since nodes are still on their way to it, one was just lost or has slowed down, or the load has ebbed
 */
public record Situation(
        Demand demand,
        Layout layout,
        List<PipelineRoute> replicas,
        Set<NodeId> interchangeable,
        NodeSpeeds.Snapshot speeds,
        boolean isUnsettled) {
    /** No load and no replicas. */
    public static final Situation QUIET = new Situation(
            Demand.LONE,
            Layout.LONE,
            List.of(),
            Set.of(),
            new NodeSpeeds.Snapshot(LayerWork.UNKNOWN, Map.of(), Map.of()),
            false);
}
