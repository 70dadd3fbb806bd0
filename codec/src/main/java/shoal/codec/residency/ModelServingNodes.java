package shoal.codec.residency;

import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import shoal.codec.base.NodeId;

/**
 * The nodes that compute for one model's coordinator. It travels as {@link Runner#nodes}: first the placed
 * pipeline's nodes, then the first of them again for each further pipeline, then the replicas' nodes. Older versions drop the
 * repetitions, and so name the right machines too.
 *
 * @param replicas the nodes outside the placed pipeline that hold a replica's stage
 * @param pipelines the placed one, and the replicas that the coordinator could use
 */
public record ModelServingNodes(List<NodeId> placed, List<NodeId> replicas, int pipelines) {
    public ModelServingNodes {
        placed = placed.stream().distinct().toList();
        replicas = replicas.stream().sorted().toList();
        pipelines = Math.max(pipelines, replicas.isEmpty() ? 1 : 2);
    }

    public static ModelServingNodes of(Runner runner) {
        List<NodeId> all = runner.nodes();
        if (all.isEmpty() || runner.replica()) {
            return new ModelServingNodes(List.of(), all, 1);
        }
        int pipelines = Collections.frequency(all, all.getFirst());
        int end = pipelines == 1 ? all.size() : all.lastIndexOf(all.getFirst()) + 1;
        return new ModelServingNodes(all.subList(0, end), all.subList(end, all.size()), pipelines);
    }

    public List<NodeId> toList() {
        return placed.isEmpty()
                ? List.of()
                : Stream.of(placed, Collections.nCopies(pipelines - 1, placed.getFirst()), replicas)
                        .flatMap(List::stream)
                        .toList();
    }
}
