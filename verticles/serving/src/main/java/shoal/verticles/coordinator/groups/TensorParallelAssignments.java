package shoal.verticles.coordinator.groups;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;
import shoal.codec.group.Assignment;

/**
 * The tensor-parallel groups that one machine's coordinators have ordered. A node takes each order as all that this machine wants of
 * it, so it is told the groups of every model. One event loop.
 */
public final class TensorParallelAssignments {
    private final Map<TensorParallelController, List<Assignment>> byCoordinator = new HashMap<>();

    private final LinkBandwidthCache links = new LinkBandwidthCache();

    public LinkBandwidthCache links() {
        return links;
    }

    void put(TensorParallelController coordinator, List<Assignment> groups) {
        byCoordinator.compute(coordinator, (_, _) -> groups.isEmpty() ? null : groups);
    }

    /** The node's groups for the other coordinators. */
    Stream<Assignment> others(TensorParallelController coordinator, NodeId node) {
        return byCoordinator.entrySet().stream()
                .filter(each -> each.getKey() != coordinator)
                .flatMap(each -> each.getValue().stream())
                .filter(group -> group.rankOf(node) >= 0);
    }
}
