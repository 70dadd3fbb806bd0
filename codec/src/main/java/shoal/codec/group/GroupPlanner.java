package shoal.codec.group;

import java.util.ArrayList;
import java.util.List;
import shoal.codec.base.NodeId;

/** Chooses the helpers of a pipeline's stages. */
public final class GroupPlanner {
    private GroupPlanner() {}

    /** @param members by rank */
    public record Planned(List<NodeId> members, Deal deal) {}

    /** All nodes help, with equal shares. */
    public static Planned everyone(NodeId leader, List<NodeId> nodes) {
        var members = new ArrayList<>(List.of(leader));
        nodes.stream()
                .filter(node -> !node.equals(leader))
                .sorted()
                .limit(Deal.MAX_HELPERS)
                .forEach(members::add);
        return new Planned(members, Deal.even(members.size()));
    }
}
