package shoal.core.group;

import shoal.codec.group.Deal;
import shoal.codec.group.Serves;

import java.util.List;
import shoal.codec.base.NodeId;
import shoal.core.placement.PlacementPlanner;

/**
 * Who computes each stage of a pipeline, and what that is expected to give.
 *
 * @param crews one for each stage
 * @param tokenNanos from a token to the next one of the same sequence, with the ways between the stages and the coordinator
 * @param busiestNanos what a token takes of the busiest node or machine. A member is busy during its group's exchanges too
 */
public record GroupPlan(List<Crew> crews, long tokenNanos, long busiestNanos) {
    public GroupPlan {
        crews = List.copyOf(crews);
    }

    /** @param members by rank; the leader alone if the stage has no group */
    public record Crew(List<NodeId> members, Deal deal, Serves serves) {
        public Crew {
            members = List.copyOf(members);
            serves = members.size() > 1 ? serves : Serves.ALL;
        }

        public Crew(List<NodeId> members, Deal deal) {
            this(members, deal, Serves.ALL);
        }

        public static Crew alone(NodeId leader) {
            return new Crew(List.of(leader), new Deal(List.of()));
        }

        public boolean isGroup() {
            return members.size() > 1;
        }
    }

    public boolean hasGroups() {
        return crews.stream().anyMatch(Crew::isGroup);
    }

    /** What is minimised, as in the placement of layers: the time in which each of so many sequences gets a token. */
    public double cost(int sequences) {
        return sequences == PlacementPlanner.MANY
                ? busiestNanos
                : Math.max((double) sequences * busiestNanos, tokenNanos);
    }
}
