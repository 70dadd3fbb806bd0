package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Epoch;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.LayerWeights;
import shoal.core.serving.Brief;

/** A model of 24 layers of 100 MB, planned through the {@link PlacementPolicy}. A node is given by its speed and the layers that it holds. */
class LayoutPlannerTest {
    private static final long LAYER_BYTES = 100_000_000;
    private static final List<LayerWeights.Part> LAYERS = IntStream.range(0, 24)
            .mapToObj(layer -> new LayerWeights.Part(new LayerRange(layer, layer), LAYER_BYTES, LAYER_BYTES))
            .toList();

    private record Machine(NodeId id, double speed, int layers) {}

    private final List<Machine> machines = new ArrayList<>();
    private final Set<NodeId> others = new HashSet<>();
    private Layout layout = Layout.LONE;
    private boolean isUnsettled;
    private @Nullable PipelineRoute primary;

    private void add(int layers, double... speeds) {
        for (double speed : speeds) {
            machines.add(new Machine(id(machines.size()), speed, layers));
        }
    }

    private PlacementPolicy policy(int requests) {
        return new PlacementPolicy(
                new PlacementPolicy.Model(LAYERS.subList(0, 1), LAYERS, true, false, ExpertRegistry.NONE),
                new PlacementPolicy.Settings("auto", true, 0, 0),
                machines.stream()
                        .map(each -> new PlacementPolicy.Node(
                                each.id, each.layers * LAYER_BYTES, false, false, Map.of(), null))
                        .toList(),
                (parts, _, keep) -> new PlacementPlanner.Question(
                        parts.stream().map(LayerWeights.Part::memoryBytes).toList(),
                        machines.stream()
                                .map(each -> new PlacementPlanner.Candidate(
                                        each.id,
                                        each.layers * LAYER_BYTES,
                                        IntStream.range(0, 24).boxed().collect(Collectors.toSet()),
                                        null,
                                        parts.stream()
                                                .map(_ -> (long) (1e7 / each.speed))
                                                .toList()))
                                .toList(),
                        id(0),
                        LinkTimes.LOCAL,
                        requests,
                        keep,
                        CutCosts.NONE));
    }

    private PipelineRoute primary() {
        if (primary == null) {
            PlacementPolicy.Stages first = policy(1).stages(policy(1).place(PlacementPolicy.Occasion.FIRST));
            primary = new PipelineRoute(Epoch.FIRST, first.cut(), first.computing());
        }
        return primary;
    }

    /** Plans, takes the plan into force, and returns its layout; null if all stays. */
    private @Nullable Layout plan(int requests) {
        var speeds = new HashMap<NodeId, NodeSpeeds.Speed>();
        machines.forEach(each -> speeds.put(each.id, new NodeSpeeds.Speed(0.1, 0.01).times(1 / each.speed)));
        var situation = new Situation(
                new Demand(requests, 6, 500),
                layout,
                layout.replicas().stream()
                        .filter(way -> speeds.keySet().containsAll(way.nodes()))
                        .toList(),
                speeds.keySet().stream().filter(node -> !others.contains(node)).collect(Collectors.toSet()),
                new NodeSpeeds.Snapshot(
                        LayerWork.of(LAYERS),
                        speeds,
                        machines.stream().collect(Collectors.toMap(Machine::id, _ -> 125e6))),
                isUnsettled);
        PlacementPolicy.Move move = policy(requests).improve(primary(), situation);
        primary = move.better() == null ? primary : move.better();
        layout = move.layout() == null ? layout : move.layout();
        return move.layout();
    }

    private List<PipelineRoute> pipelines() {
        return Stream.concat(Stream.of(primary()), layout.replicas().stream()).toList();
    }

    private int layersOf(int machine) {
        return pipelines().stream()
                .flatMap(way -> Holding.stagesOf(way).stream())
                .filter(stage -> stage.node().equals(id(machine)))
                .mapToInt(stage -> stage.layers().count())
                .sum();
    }

    @Test
    void aLoneRequestsNodesShareTheLayersEvenlyUnlessThatSlowsIt() {
        add(11, 1.05, 1.02, 1);
        assertEquals(List.of(8, 8, 8), List.of(layersOf(0), layersOf(1), layersOf(2)));

        machines.clear();
        primary = null;
        add(11, 4, 4, 1);
        assertEquals(2, layersOf(2));
    }

    @Test
    void eachPipelineIsCutByItsOwnNodesSpeeds() {
        add(17, 4, 2, 1, 1);
        plan(16);
        assertEquals(
                List.of(16, 8, 12, 12),
                IntStream.range(0, 4).mapToObj(this::layersOf).toList(),
                () -> Brief.of(pipelines()));
        assertEquals(Set.of(id(0), id(1)), Set.copyOf(primary().nodes()), "the fastest pipeline takes lone requests");
    }

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4, 5, 6, 7, 8})
    void everyStageHasAPartnerAndFitsItsNodeAndThePlanStays(int seed) {
        var random = new Random(seed);
        IntStream.range(0, random.nextInt(6, 31)).forEach(_ -> add(random.nextInt(8, 26), random.nextDouble(1, 4)));
        assertNotNull(plan(3 * machines.size()));
        assertTrue(pipelines().size() > 1);
        var seen = new HashSet<NodeId>();
        for (PipelineRoute way : pipelines()) {
            assertTrue(
                    pipelines().stream()
                                    .filter(other -> other.cut().equals(way.cut()))
                                    .count()
                            > 1,
                    way::toString);
            assertEquals(24, way.cut().stream().mapToInt(LayerRange::count).sum());
            assertTrue(Set.copyOf(way.nodes()).stream().allMatch(seen::add), "a node is in two pipelines");
        }
        IntStream.range(0, machines.size()).forEach(index -> assertTrue(layersOf(index) <= machines.get(index).layers));
        assertNull(plan(3 * machines.size() + 1));
    }

    @Test
    void sparesComeBeforeALongerPipeline() {
        add(24, 4, 1);
        plan(16);
        assertEquals(List.of(24, 24), List.of(layersOf(0), layersOf(1)));
    }

    @Test
    void aNodeWithOtherBitsFormsNoReplica() {
        add(12, 2, 2, 1, 1, 1);
        others.add(id(4));
        plan(20);
        assertEquals(2, pipelines().size());
        assertEquals(0, layersOf(4));
    }

    @Test
    void aBrokenLayoutIsMendedOnceTheLossHasSettled() {
        add(12, 2, 2, 1, 1, 1, 1);
        plan(24);
        assertEquals(3, pipelines().size());
        machines.removeLast();
        isUnsettled = true;
        assertNull(plan(24));
        isUnsettled = false;
        plan(24);
        assertEquals(2, pipelines().size());
    }

    @Test
    void aLoneRequestGetsItsOwnCutBack() {
        add(11, 4, 4, 2, 2);
        PipelineRoute before = primary();
        plan(16);
        assertEquals(4, Set.copyOf(primary().nodes()).size());
        assertEquals(Layout.LONE, plan(1));
        assertEquals(Holding.stagesOf(before), Holding.stagesOf(primary()));
    }
}
