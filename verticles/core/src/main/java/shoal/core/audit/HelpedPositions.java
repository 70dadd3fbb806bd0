package shoal.core.audit;

import java.util.BitSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.NodeId;

/** The positions of one sequence that other nodes had a share of. A position stays marked when it is computed again. */
public final class HelpedPositions {
    private record Member(NodeId node, boolean exact) {}

    private final Map<Member, BitSet> positions = new LinkedHashMap<>();

    public void add(NodeId node, boolean exact, int first, int count) {
        positions.computeIfAbsent(new Member(node, exact), _ -> new BitSet()).set(first, first + count);
    }

    /** Those of a sequence that shares so many positions with this one. */
    public HelpedPositions fork(int length) {
        var fork = new HelpedPositions();
        positions.forEach((helper, all) -> fork.positions.put(helper, all.get(0, length)));
        fork.positions.values().removeIf(BitSet::isEmpty);
        return fork;
    }

    /** The helpers of the first positions, in the order in which they came. */
    public List<Claim.Help> upTo(int length) {
        return fork(length).positions.entrySet().stream()
                .map(each -> new Claim.Help(
                        each.getKey().node(),
                        each.getValue().cardinality(),
                        each.getKey().exact()))
                .toList();
    }
}
