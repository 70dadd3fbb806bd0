package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.NodeId;
import shoal.codec.base.SeedSource;

/** Placement over several homes, and with private layers, at sizes where the search is exact and where it is not. */
@Tag("serving-seeds")
final class FarAndPrivatePlacementTest {
    private static final NodeId COORDINATOR = id(-1);

    private static PlacementPlanner.Candidate node(int number, long memory, int layers, long layerNanos) {
        // Unlike layers tempt a search to order the nodes by their speeds, wherever they are.
        List<Long> nanos = new Random(layers)
                .longs(layers, 1, 9)
                .mapToObj(weight -> weight * layerNanos)
                .toList();
        return new PlacementPlanner.Candidate(id(number), memory, Set.of(), null, nanos);
    }

    @ParameterizedTest
    @SeedSource(value = 300, quick = 40)
    void aTokenVisitsEachFarHomeOnce(long seed) {
        var random = new Random(seed);
        int count = seed % 8 == 0 ? 18 : 4 + random.nextInt(2);
        int layers = count + random.nextInt(6);
        var homes = new HashMap<>(Map.of(COORDINATOR, 0));
        var nodes = new ArrayList<PlacementPlanner.Candidate>();
        for (int i = 0; i < count; i++) {
            nodes.add(node(i, 2 + 2L * layers / count, layers, 1_000_000L * random.nextInt(1, 5)));
            homes.put(nodes.getLast().id(), random.nextInt(3));
        }
        LinkTimes links =
                (from, to) -> homes.get(from).equals(homes.get(to)) ? LinkTimes.LOCAL.nanos(from, to) : 65_000_000;
        for (int sequences : new int[] {PlacementPlanner.MANY, 1, 64}) {
            PlacementPlan plan = PlacementPlanner.place(new PlacementPlanner.Question(
                    Collections.nCopies(layers, 1L), nodes, COORDINATOR, links, sequences, false));
            long far = plan.runs().stream()
                    .map(run -> homes.get(run.node()))
                    .filter(home -> home != 0)
                    .distinct()
                    .count();
            long crossings = plan.runs().stream()
                            .filter(run -> run.wayNanos() > LinkTimes.FAR_NANOS)
                            .count()
                    + (homes.get(plan.runs().getLast().node()) == 0 ? 0 : 1);
            assertEquals(
                    far == 0 ? 0 : far + 1,
                    crossings,
                    () -> sequences + " sequences, homes "
                            + plan.runs().stream()
                                    .map(run -> homes.get(run.node()))
                                    .toList());
        }
    }

    /** Each private node holds both ends, or, if there are two, only one of them. */
    @ParameterizedTest
    @CsvSource({"1, 2, 6", "1, 2, 48", "1, 20, 48", "2, 2, 6", "2, 2, 48", "2, 20, 48"})
    void onlyPrivateNodesHoldTheEnds(int own, int strangers, int layers) {
        var nodes = new ArrayList<PlacementPlanner.Candidate>();
        IntStream.range(0, own).forEach(i -> nodes.add(node(i, 2 / own, layers, 9_000_000)));
        var privacy = new Privacy(
                nodes.stream().map(PlacementPlanner.Candidate::id).collect(Collectors.toSet()), Set.of(0, layers - 1));
        IntStream.range(own, own + strangers).forEach(i -> nodes.add(node(i, layers, layers, 1_000_000)));
        for (int sequences = 0; sequences < 2; sequences++) {
            var question = new PlacementPlanner.Question(
                    Collections.nCopies(layers, 1L),
                    nodes,
                    COORDINATOR,
                    LinkTimes.LOCAL,
                    sequences,
                    false,
                    CutCosts.NONE,
                    privacy);
            List<List<NodeId>> holders =
                    PlacementPlanner.place(question).placement().nodesByShard();
            assertTrue(privacy.nodes().containsAll(holders.getFirst())
                    && privacy.nodes().containsAll(holders.getLast()));
            for (PlacementPlanner.Candidate node : nodes) {
                assertTrue(
                        holders.stream().filter(all -> all.contains(node.id())).count() <= node.memoryBytes());
            }
            assertThrows(
                    PlacementPlanner.NoPlacementException.class,
                    () -> PlacementPlanner.place(question.among(nodes.subList(1, nodes.size()))));
        }
    }

    @Test
    void aStrangerThatIsPinnedToAPrivateShardDoesNotGetIt() {
        var pinned = new PlacementPlanner.Candidate(id(1), 9, Set.of(), 0);
        var question = new PlacementPlanner.Question(
                List.of(1L, 1L),
                List.of(node(0, 9, 2, 1), pinned),
                COORDINATOR,
                LinkTimes.LOCAL,
                1,
                false,
                CutCosts.NONE,
                new Privacy(Set.of(id(0)), Set.of(0, 1)));
        assertEquals(List.of(), PlacementPlanner.place(question).placement().shardsOf(pinned.id()));
    }

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number}));
    }
}
