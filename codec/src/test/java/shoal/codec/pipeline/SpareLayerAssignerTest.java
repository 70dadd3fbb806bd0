package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.codec.serving.PlainSurroundings.id;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.NodeId;
import shoal.codec.serving.Brief;

class SpareLayerAssignerTest {

    @Test
    void sparesFillTheirMemoryWithThePartsThatHaveFewestCopies() {
        List<List<NodeId>> placed = IntStream.of(0, 0, 0, 1, 0, 1)
                .<List<NodeId>>mapToObj(node -> new ArrayList<>(List.of(id(node))))
                .toList();
        new SpareLayerAssigner(Collections.nCopies(6, 10L), placed, Privacy.NONE)
                .give(List.of(
                        new PlacementPlanner.Candidate(id(2), 20, Set.of(), null),
                                new PlacementPlanner.Candidate(id(3), 10, Set.of(), null),
                        new PlacementPlanner.Candidate(id(4), 20, Set.of(5), null),
                                new PlacementPlanner.Candidate(id(5), 99, Set.of(), 0)));
        assertEquals("[[a, c], [a, c], [a, d], [b, e], [a], [b, e]]", Brief.of(placed));
    }
}
