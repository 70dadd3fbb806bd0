package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.Epoch;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.PlacementPolicy.Node;
import shoal.core.placement.PlacementPolicy.Occasion;
import shoal.core.placement.PlacementPolicy.Settings;

/** A model of 12.2 GB in 24 layers, whose usual context takes 0.8 GB and whose roomy one 6.4. */
class PlacementPolicyTest {
    private static final List<LayerWeights.Part> LAYERS = LayerWeights.ofLayers(MixturePlannerTest.header());
    private static final ExpertRegistry MIXTURE = ExpertRegistry.of(MixturePlannerTest.header());
    private static final LayerRange ALL = new LayerRange(0, 23);
    private static final List<LayerRange> THIRDS =
            List.of(new LayerRange(0, 7), new LayerRange(8, 15), new LayerRange(16, 23));
    private static final NodeId DESK = new NodeId(Hash256.sha256(new byte[1]));
    private static final NodeId LAPTOP = new NodeId(Hash256.sha256(new byte[2]));

    private ExpertRegistry experts = ExpertRegistry.NONE;
    private Settings settings = new Settings("auto", false, 0, 0);
    private Set<NodeId> haveTheFile = Set.of(DESK);
    private long laptopLayerNanos = 8_000_000;

    private static Node node(NodeId id, double gigabytes, boolean onBattery, LayerRange... loaded) {
        return new Node(
                id,
                (long) (1e9 * gigabytes),
                false,
                onBattery,
                Stream.of(loaded)
                        .collect(Collectors.toMap(
                                range -> range, range -> part(range).memoryBytes())),
                new Result.Paging(0, null));
    }

    private static LayerWeights.Part part(LayerRange range) {
        LayerWeights.Part one = LAYERS.getFirst();
        return new LayerWeights.Part(range, range.count() * one.memoryBytes(), range.count() * one.tokenBytes());
    }

    private PlacementPolicy policy(Node... nodes) {
        var model = new PlacementPolicy.Model(
                THIRDS.stream().map(PlacementPolicyTest::part).toList(), LAYERS, true, !experts.isEmpty(), experts);
        return new PlacementPolicy(model, settings, List.of(nodes), (parts, among, keep) -> {
            List<LayerRange> ranges =
                    parts.stream().map(LayerWeights.Part::layers).toList();
            return new PlacementPlanner.Question(
                    parts.stream().map(LayerWeights.Part::memoryBytes).toList(),
                    Stream.of(nodes)
                            .filter(node -> among.contains(node.id()))
                            .map(node -> candidate(node, ranges))
                            .toList(),
                    DESK,
                    (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS,
                    1,
                    keep,
                    CutCosts.even(ranges, 8192, Math.max(ContextLengths.USUAL, settings.neededContext())));
        });
    }

    private PlacementPlanner.Candidate candidate(Node node, List<LayerRange> ranges) {
        long layerNanos = node.id().equals(LAPTOP) ? laptopLayerNanos : 8_000_000;
        return new PlacementPlanner.Candidate(
                node.id(),
                node.memoryBytes(),
                IntStream.range(0, haveTheFile.contains(node.id()) ? ranges.size() : 0)
                        .boxed()
                        .collect(Collectors.toSet()),
                null,
                ranges.stream().map(range -> range.count() * layerNanos).toList());
    }

    private static Set<NodeId> computing(ContextFitting.Fit fit) {
        return fit.plan().runs().stream().map(PlacementPlan.Run::node).collect(Collectors.toSet());
    }

    private static Set<NodeId> computing(@Nullable PipelineRoute way) {
        return Set.copyOf(Objects.requireNonNull(way).nodes());
    }

    private static PipelineRoute aloneOn(NodeId node) {
        return new PipelineRoute(Epoch.FIRST, List.of(ALL), List.of(node));
    }

    @ParameterizedTest
    @CsvSource({"14, false", "12.6, true", "8, true"})
    void aFasterMachineOnBatteryComputesOnlyForTheWeightsOrTheUsualContext(double deskGigabytes, boolean computes) {
        laptopLayerNanos /= 4;
        ContextFitting.Fit fit =
                policy(node(DESK, deskGigabytes, false), node(LAPTOP, 20, true)).place(Occasion.IDEAL);
        assertEquals(computes, computing(fit).contains(LAPTOP));
    }

    @Test
    void layersLeaveAMachineThatGoesOnBatteryButNotForASmallGain() {
        laptopLayerNanos += 500_000;
        Node desk = node(DESK, 24, false);
        assertNull(policy(desk, node(LAPTOP, 24, false))
                .improve(aloneOn(LAPTOP), Situation.QUIET)
                .better());
        assertEquals(
                Set.of(DESK),
                computing(policy(desk, node(LAPTOP, 24, true))
                        .improve(aloneOn(LAPTOP), Situation.QUIET)
                        .better()));
    }

    @Test
    void aFirstPlacementFetchesNothingForASmallGain() {
        laptopLayerNanos -= 1_000_000;
        PlacementPolicy policy = policy(node(DESK, 24, false), node(LAPTOP, 24, false));
        assertEquals(Set.of(LAPTOP), computing(policy.place(Occasion.IDEAL)));
        assertEquals(Set.of(DESK), computing(policy.place(Occasion.FIRST)));
    }

    @ParameterizedTest
    @CsvSource({
        "FIRST, false, false, 32768",
        "FAILOVER, false, false, 4096",
        "FIRST, true, false, 4096",
        "FIRST, false, true, 4096"
    })
    void theContextIsRoomyUnlessAnswersWaitOrItIsSetOrMemoryIsShared(
            Occasion occasion, boolean isSet, boolean isShared, int context) {
        settings = new Settings("auto", isSet, 0, 0);
        var desk = new Node(DESK, 20_000_000_000L, isShared, false, Map.of(), null);
        assertEquals(context, policy(desk).place(occasion).context());
    }

    @Test
    void onlyAFailoverKeepsTheCut() {
        PlacementPolicy policy = policy(node(DESK, 20, false));
        assertEquals(THIRDS, policy.stages(policy.place(Occasion.FAILOVER)).cut());
        assertEquals(List.of(ALL), policy.stages(policy.place(Occasion.IDEAL)).cut());
    }

    @Test
    void afterALossOneDiskPagesTheExpertsBeforeOthersFetchThem() {
        experts = MIXTURE;
        settings = new Settings("layers", false, 0, 0);
        PlacementPolicy policy = policy(node(DESK, 5, false), node(LAPTOP, 5, false));
        assertEquals(Set.of(DESK), computing(policy.place(Occasion.FAILOVER)));
        assertEquals(
                Set.of(DESK, LAPTOP),
                computing(policy.improve(aloneOn(DESK), Situation.QUIET).better()));
    }

    @Test
    void aNearlyFullSurvivorGetsNoFurtherStage() {
        experts = MIXTURE;
        settings = new Settings("layers", false, 0, 0);
        haveTheFile = Set.of(DESK, LAPTOP);
        Node[] empty = {node(DESK, 5.3, false), node(LAPTOP, 5.3, false)};
        Node[] full = {node(DESK, 5.3, false, THIRDS.getFirst()), node(LAPTOP, 5.3, false, THIRDS.getLast())};
        assertEquals(THIRDS, policy(empty).place(Occasion.FAILOVER).cut().ranges());
        PlacementPolicy policy = policy(full);
        assertEquals(
                List.of(ALL), policy.stages(policy.place(Occasion.FAILOVER)).cut());
    }

    @Test
    void aLongRequestStartsNoPaging() {
        experts = MIXTURE;
        Node[] nodes = {node(DESK, 8, false), node(LAPTOP, 8, false)};
        int longest = policy(nodes).longestContext(100_000);
        assertTrue(longest > 18_000 && longest < 20_000, () -> longest + " positions");
        settings = new Settings("auto", false, 30_000, longest);
        assertNull(policy(nodes).place(Occasion.IDEAL).mixture());
        settings = new Settings("experts", false, 0, 0);
        assertEquals(0, policy(nodes).longestContext(100_000));
    }
}
