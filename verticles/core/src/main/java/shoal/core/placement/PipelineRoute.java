package shoal.core.placement;

import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import shoal.codec.base.Bounds;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/**
 * The stages of a pipeline. Each way that is tried has an epoch of its own.
 *
 * @param cut the layers of each stage
 * @param nodes the node of each stage; one may come several times
 */
public record PipelineRoute(Epoch epoch, List<LayerRange> cut, List<NodeId> nodes) {
    public PipelineRoute {
        Bounds.requireRange("nodes", nodes.size(), cut.size(), cut.size());
        cut = List.copyOf(cut);
        nodes = List.copyOf(nodes);
    }

    public boolean runsOn(NodeId node) {
        return nodes.contains(node);
    }

    /** Which layers a node runs, to be read. */
    public String layersOf(NodeId node) {
        return IntStream.range(0, cut.size())
                .filter(stage -> nodes.get(stage).equals(node))
                .mapToObj(stage -> cut.get(stage).toString())
                .collect(Collectors.joining(", "));
    }

    @Override
    public String toString() {
        return IntStream.range(0, cut.size())
                        .mapToObj(
                                stage -> cut.get(stage) + "@" + nodes.get(stage).toShortHex())
                        .collect(Collectors.joining(", "))
                + ", epoch " + epoch.number();
    }
}
