package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** Two parts of 10 bytes and two layers each. Each link takes 1 ms. */
final class PlanReportTest {
    private static final List<LayerRange> PARTS = List.of(new LayerRange(0, 1), new LayerRange(2, 3));
    private static final Map<NodeId, String> NAMES = Map.of(id(1), "desk", id(2), "laptop", id(3), "phone");

    private static PlacementPlanner.Candidate node(int number, long memoryBytes, long partMillis) {
        return new PlacementPlanner.Candidate(
                id(number), memoryBytes, Set.of(), null, Collections.nCopies(2, partMillis * 1_000_000));
    }

    private static PlacementPlanner.Question question(int sequences, PlacementPlanner.Candidate... nodes) {
        return new PlacementPlanner.Question(
                List.of(10L, 10L),
                List.of(nodes),
                id(0),
                (from, to) -> from.equals(to) ? 0 : 1_000_000,
                sequences,
                false);
    }

    private static Map<String, Object> report(PlacementPlanner.Question question) {
        return PlanReport.of("model", PARTS, question, PlacementPlanner.explain(question), NAMES::get);
    }

    private static Map<?, ?> entry(Map<String, Object> report, String name) {
        return ((List<?>) report.get("nodes"))
                .stream()
                        .map(Map.class::cast)
                        .filter(node -> name.equals(node.get("node")))
                        .findFirst()
                        .orElseThrow();
    }

    @Test
    void oneAnswerGoesToTheFastNodeAndEachOtherLearnsWhyNot() {
        Map<String, Object> report = report(question(1, node(1, 20, 4), node(2, 20, 10), node(3, 5, 1)));
        assertEquals(
                List.of(Map.of("node", "desk", "layers", List.of(0, 3), "ms", 8.0, "way_ms", 1.0)),
                report.get("stages"));
        assertEquals(
                List.of(4, 10.0, 8.0, 100.0, 125.0, 1.0, 1, true, true),
                Stream.of(
                                "layers",
                                "ms_per_token",
                                "slowest_ms",
                                "tokens_per_second",
                                "tokens_per_second_of_many",
                                "way_back_ms",
                                "sequences",
                                "exact",
                                "measured")
                        .map(report::get)
                        .toList());
        assertEquals(
                "for 1 sequence: the time of one token, since no node is busy all the time", report.get("minimised"));

        assertEquals(
                "without it the slowest node takes 20.00 ms and a token 22.00 ms",
                entry(report, "desk").get("why"));
        Map<?, ?> laptop = entry(report, "laptop");
        assertEquals("left out: with it the slowest node would take 10.00 ms and a token 17.00 ms", laptop.get("why"));
        assertEquals(Map.of("ms_per_token", 17.0, "slowest_ms", 10.0), laptop.get("with"));
        assertEquals(List.of(List.of(0, 1), List.of(2, 3)), laptop.get("copies"));
        assertEquals(20.0, laptop.get("ms_all_layers"));
        assertNull(entry(report, "phone").get("with"));
        assertTrue(entry(report, "phone").get("why").toString().startsWith("left out: no part of the model fits"));
    }

    @Test
    void aNodeWithoutWhichTheModelDoesNotFitIsNeeded() {
        Map<String, Object> report = report(question(PlacementPlanner.MANY, node(1, 10, 4), node(2, 10, 4)));
        assertEquals(
                "needed: without it the others have too little memory",
                entry(report, "desk").get("why"));
        assertNull(entry(report, "desk").get("without"));
        assertNull(report.get("sequences"));
        assertTrue(report.get("minimised").toString().startsWith("the slowest node: with many sequences"));
    }

    @Test
    void aMixturesOptionsNameTheirNodes() {
        PlacementPlanner.Question question = question(1, node(1, 20, 4));
        var option = new MixturePlanner.Option(
                MixturePlanner.Kind.PAGED, question, PlacementPlanner.place(question), 30_000_000, 0.5, Map.of());
        Map<String, Object> report = PlanReport.of(new MixturePlanner.Choice(option, List.of(option)), NAMES::get);
        assertEquals("paged", report.get("chosen"));
        assertEquals(
                Map.of("ms_per_token", 30.0, "experts_in_memory", 0.5, "nodes", List.of("desk"), "shares", Map.of()),
                report.get("paged"));
    }

    @Test
    void aNodeThatChangesNothingIsLeftOverAndAGuessedOneHasARange() {
        Map<String, Object> twins = report(question(1, node(1, 20, 4), node(2, 20, 4)));
        assertEquals(
                1,
                Stream.of("desk", "laptop")
                        .filter(name -> entry(twins, name).get("why").toString().endsWith("no better than without"))
                        .count());
        var guessed = new PlacementPlanner.Candidate(
                id(1), 20, Set.of(), 0, List.of(2_000_000L, 2_000_000L), new PlacementPlanner.Doubt(0.5, 3));
        Map<?, ?> desk = entry(report(question(1, guessed, node(2, 20, 4))), "desk");
        assertEquals(
                List.of(2.0, 12.0, "pinned to shard 0"),
                Stream.of("ms_at_least", "ms_at_most", "why").map(desk::get).toList());
    }
}
