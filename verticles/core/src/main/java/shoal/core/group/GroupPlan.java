package shoal.core.group;

import java.util.List;
import shoal.codec.base.NodeId;
import shoal.codec.group.RowShares;
import shoal.codec.group.Serves;
import shoal.core.placement.PlacementPlanner;

/**
 * Who computes each stage of a pipeline, and what that is expected to give.
 *
 * @param crews one for each stage
 * @param tokenNanos from a token to the next one of the same sequence, with the ways between the stages and the coordinator
 * @param busiestNanos what a token takes of the busiest node or machine. A member is busy during its group's exchanges too
 */
public record GroupPlan(List<StageGroup> crews, long tokenNanos, long busiestNanos) {
    public GroupPlan {
        crews = List.copyOf(crews);
    }

    /** @param members by rank; the leader alone if the stage has no group */
    public record StageGroup(List<NodeId> members, RowShares deal, Serves serves) {
        public StageGroup {
            members = List.copyOf(members);
            serves = members.size() > 1 ? serves : Serves.ALL;
        }

        public StageGroup(List<NodeId> members, RowShares deal) {
            this(members, deal, Serves.ALL);
        }

        public static StageGroup alone(NodeId leader) {
            return new StageGroup(List.of(leader), new RowShares(List.of()));
        }

        public boolean isGroup() {
            return members.size() > 1;
        }
    }

    public boolean hasGroups() {
        return crews.stream().anyMatch(StageGroup::isGroup);
    }

    /** What is minimised, as in the placement of layers: the time in which each of so many sequences gets a token. */
    public double cost(int sequences) {
        return sequences == PlacementPlanner.MANY
                ? busiestNanos
                : Math.max((double) sequences * busiestNanos, tokenNanos);
    }
}
