package shoal.core.member;

import java.util.HashSet;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import shoal.codec.base.NodeId;
import shoal.codec.wire.Right;

/**
 * The few machines of a large swarm that run coordinators and talk to all members (docs/adr/0076). The other members talk only to these
 * controllers. Nothing is elected: each machine derives them from the roster, and from which machines it takes for off.
 *
 * @param absent the machines that would be controllers if they were on
 */
public record ControlPlane(Set<NodeId> controllers, Set<NodeId> absent) {
    /** Among so few machines, each talks to all others, and each that may coordinate does. */
    private static final int SMALL_SWARM = 5;

    public static final int CONTROLLERS = 3;

    /**
     * The one rule for what a large swarm is. It counts the roster's members, on or off, so all machines agree. Roles have no roster, and count
     * the nodes that they know.
     */
    public static boolean isLarge(int members) {
        return members > SMALL_SWARM;
    }

    /** Whether so many machines may coordinate that only some of them do. */
    public static boolean leavesOut(int candidates) {
        return candidates > SMALL_SWARM;
    }

    /** @param candidates the machines that may coordinate, in the roster's order */
    public static ControlPlane of(List<NodeId> candidates, Predicate<NodeId> isOff) {
        var plane = new ControlPlane(new LinkedHashSet<>(), new HashSet<>());
        if (!leavesOut(candidates.size())) {
            plane.fill(candidates, isOff, SMALL_SWARM);
        } else {
            plane.fill(candidates, isOff, CONTROLLERS - 1);
            plane.fill(latecomers(candidates), isOff, CONTROLLERS);
            plane.fill(candidates, isOff, CONTROLLERS);
        }
        return plane;
    }

    public static ControlPlane of(Roster roster, Predicate<NodeId> isOff) {
        return of(candidates(roster).stream().map(Member::id).toList(), isOff);
    }

    private static List<Member> candidates(Roster roster) {
        return roster.members().stream()
                .filter(member -> member.right() == Right.COORDINATE)
                .toList();
    }

    /**
     * Machines that joined together mostly stand in one room, and are switched off together. So this part begins in the roster's second
     * half, at a power of two, which changes only when the swarm has doubled.
     */
    public static <T> List<T> latecomers(List<T> all) {
        return all.subList(Integer.highestOneBit(all.size() - 1), all.size());
    }

    private void fill(List<NodeId> candidates, Predicate<NodeId> isOff, int size) {
        for (int index = 0; index < candidates.size() && controllers.size() < size; index++) {
            NodeId next = candidates.get(index);
            (isOff.test(next) ? absent : controllers).add(next);
        }
    }

    public boolean includes(NodeId machine) {
        return controllers.contains(machine);
    }
}
