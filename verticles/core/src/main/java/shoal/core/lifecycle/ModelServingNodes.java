package shoal.core.lifecycle;

import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;

/**
 * The nodes that compute for one model's coordinator.
 *
 * @param placed those of the placed pipeline
 * @param replicas the nodes outside it that hold a replica's stage
 * @param pipelines the placed one, and the replicas that the coordinator could use
 */
public record ModelServingNodes(List<NodeId> placed, List<NodeId> replicas, int pipelines) {
    public static final ModelServingNodes NONE = new ModelServingNodes(List.of(), List.of(), 1);

    public ModelServingNodes {
        placed = placed.stream().distinct().toList();
        replicas = replicas.stream().sorted().toList();
        pipelines = Math.max(pipelines, replicas.isEmpty() ? 1 : 2);
    }

    public Stream<NodeId> all() {
        return Stream.concat(placed.stream(), replicas.stream());
    }
}
