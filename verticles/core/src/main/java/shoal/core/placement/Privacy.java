package shoal.core.placement;

import java.util.Map;
import java.util.Set;
import java.util.stream.IntStream;
import shoal.codec.base.NodeId;

/**
 * The parts of a model that see token ids or choose tokens, and the only nodes that may hold them.
 *
 * @param parts counted as in the planner's question; empty if any node may hold any part
 * @param barred further parts that a node may not hold, since its disk has room only for its share
 */
public record Privacy(Set<NodeId> nodes, Set<Integer> parts, Map<NodeId, Set<Integer>> barred) {
    public static final Privacy NONE = new Privacy(Set.of(), Set.of());

    public Privacy {
        nodes = Set.copyOf(nodes);
        parts = Set.copyOf(parts);
        barred = Map.copyOf(barred);
    }

    public Privacy(Set<NodeId> nodes, Set<Integer> parts) {
        this(nodes, parts, Map.of());
    }

    public boolean allows(NodeId node, int part) {
        return (nodes.contains(node) || !parts.contains(part))
                && !barred.getOrDefault(node, Set.of()).contains(part);
    }

    public boolean allows(NodeId node, int firstPart, int lastPart) {
        return IntStream.rangeClosed(firstPart, lastPart).allMatch(part -> allows(node, part));
    }
}
