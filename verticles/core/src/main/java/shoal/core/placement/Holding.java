package shoal.core.placement;

import java.util.List;
import java.util.stream.IntStream;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** Layers on a node. */
public record Holding(NodeId node, LayerRange layers) {
    public static List<Holding> stagesOf(PipelineRoute way) {
        return stagesOf(way.cut(), way.nodes());
    }

    static List<Holding> stagesOf(List<LayerRange> cut, List<NodeId> nodes) {
        return IntStream.range(0, cut.size())
                .mapToObj(shard -> new Holding(nodes.get(shard), cut.get(shard)))
                .toList();
    }

    boolean overlaps(Holding other) {
        return node.equals(other.node)
                && layers.first() <= other.layers.last()
                && other.layers.first() <= layers.last();
    }
}
