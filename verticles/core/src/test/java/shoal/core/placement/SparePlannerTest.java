package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.NodeId;
import shoal.core.serving.Brief;

class SparePlannerTest {

    @Test
    void aPlansSparesTakeWholeStagesAsARunningSwarmsDo() {
        List<List<NodeId>> placed = IntStream.of(0, 0, 0, 1, 0, 1)
                .<List<NodeId>>mapToObj(node -> new ArrayList<>(List.of(id(node))))
                .toList();
        List<PlacementPlanner.Candidate> idle = List.of(
                new PlacementPlanner.Candidate(id(2), 20, Set.of(), null),
                new PlacementPlanner.Candidate(id(3), 10, Set.of(), null),
                new PlacementPlanner.Candidate(id(4), 20, Set.of(5), null),
                new PlacementPlanner.Candidate(id(5), 99, Set.of(), 0));
        SparePlanner.addSpares(
                new PlacementPlanner.Question(Collections.nCopies(6, 10L), idle, id(0), LinkTimes.LOCAL, 1, false),
                placed);
        assertEquals("[[a], [a], [a], [b, c], [a, d], [b, e]]", Brief.of(placed));
    }
}
