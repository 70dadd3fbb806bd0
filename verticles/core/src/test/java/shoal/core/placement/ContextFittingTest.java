package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.random.RandomGenerator;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.base.SeedSource;
import shoal.codec.gguf.LayerWeights;
import shoal.testkit.sim.Simulation;

/** Llama 2 7B in Q4_K_M, roughly: 32 layers of 128 MB, and 16 kB of KV cache a position in each. */
@Tag("serving-seeds")
class ContextFittingTest {
    private static final long LAYER_BYTES = 128_000_000;
    private static final long POSITION_BYTES = 16_384;
    private static final List<LayerRange> LAYERS = IntStream.range(0, 32)
            .mapToObj(layer -> new LayerRange(layer, layer))
            .toList();

    private static NodeId id(int number) {
        return new NodeId(Hash256.sha256(new byte[] {(byte) number}));
    }

    private static ContextFitting.Fit place(long... memories) {
        return fitting(memories).place();
    }

    private static ContextFitting fitting(long... memories) {
        var question = new PlacementPlanner.Question(
                Collections.nCopies(LAYERS.size(), LAYER_BYTES),
                IntStream.range(0, memories.length)
                        .mapToObj(node -> new PlacementPlanner.Candidate(id(node), memories[node], Set.of(), null))
                        .toList(),
                id(-1),
                (from, to) -> from.equals(to) ? 0 : LinkTimes.LOCAL_NANOS,
                1,
                false,
                CutCosts.even(LAYERS, POSITION_BYTES, ContextLengths.USUAL));
        List<LayerWeights.Part> parts = LAYERS.stream()
                .map(layer -> new LayerWeights.Part(layer, LAYER_BYTES, LAYER_BYTES))
                .toList();
        return ContextFitting.dense(List.of(new ContextFitting.Cut(parts, question)));
    }

    @ParameterizedTest
    @CsvSource({"3, 1", "60, 2"})
    void aFirstPlacementUsesThePulledLayersUnlessTheirMachineIsMuchWorse(int farMillis, int chosen) {
        Set<Integer> all = IntStream.range(0, LAYERS.size()).boxed().collect(Collectors.toSet());
        Set<Integer> pulled = IntStream.range(0, 14).boxed().collect(Collectors.toSet());
        List<Long> nanos = Collections.nCopies(LAYERS.size(), 8_000_000L);
        var question = new PlacementPlanner.Question(
                Collections.nCopies(LAYERS.size(), LAYER_BYTES),
                List.of(
                        new PlacementPlanner.Candidate(id(0), 18 * LAYER_BYTES, all, null, nanos),
                        new PlacementPlanner.Candidate(id(1), 18 * LAYER_BYTES, pulled, null, nanos),
                        new PlacementPlanner.Candidate(id(2), 18 * LAYER_BYTES, Set.of(), null, nanos)),
                id(0),
                (from, to) -> from.equals(to)
                        ? 0
                        : from.equals(id(1)) || to.equals(id(1)) ? farMillis * 1_000_000L : LinkTimes.LOCAL_NANOS,
                1,
                false);
        List<LayerWeights.Part> parts = LAYERS.stream()
                .map(layer -> new LayerWeights.Part(layer, LAYER_BYTES, LAYER_BYTES))
                .toList();
        ContextFitting.Fit fit = ContextFitting.dense(List.of(new ContextFitting.Cut(parts, question)))
                .placeFirst();
        assertEquals(
                Set.of(id(0), id(chosen)),
                fit.plan().runs().stream().map(PlacementPlan.Run::node).collect(Collectors.toSet()));
    }

    @ParameterizedTest
    @CsvSource({"3200000000, 4096", "2600000000, 2048", "2120000000, 256"})
    void twoMachinesGetTheLongestContextThatTheyHold(long memory, int context) {
        assertEquals(context, place(memory, memory).context());
    }

    @ParameterizedTest
    @SeedSource(value = 200, quick = 50)
    void whatIsPlannedLoadsAndWhatIsMissingSuffices(long seed) {
        RandomGenerator random = Simulation.of(seed).random("memory", 0);
        int count = random.nextInt(1, 5);
        long[] memories = random.longs(count, 2_500_000_000L / count, 7_000_000_000L / count)
                .sorted()
                .toArray();
        ContextFitting.Fit fit;
        try {
            fit = place(memories);
        } catch (PlacementPlanner.NoPlacementException refusal) {
            long[] less = memories.clone();
            less[count - 1] += refusal.missingBytes() * 9 / 10;
            assertThrows(PlacementPlanner.NoPlacementException.class, () -> place(less));
            memories[count - 1] += refusal.missingBytes();
            fit = place(memories);
        }
        for (int node = 0; node < count; node++) {
            NodeId id = id(node);
            List<MemoryAccount.Stage> stages = fit.plan().runs().stream()
                    .filter(run -> run.node().equals(id))
                    .map(run -> run.lastPart() + 1L - run.firstPart())
                    .map(layers -> new MemoryAccount.Stage(layers * LAYER_BYTES, layers * POSITION_BYTES, 0))
                    .toList();
            assertEquals(fit.context(), new MemoryAccount(memories[node], stages).longestContext(fit.context()));
        }
        assertTrue(fit.context() >= ContextLengths.LEAST);
    }

    @Test
    void twoModelsTogetherNeverOfferMoreThanTheMachineHas() {
        var wide = new MemoryAccount.Stage(1_000_000_000, 500_000, 0);
        var narrow = new MemoryAccount.Stage(1_000_000_000, 20_000, 0);
        int usual = ContextLengths.USUAL;
        long memory = 8_000_000_000L;
        long first = new MemoryAccount(memory, List.of(wide))
                .beside(narrow.bytes(usual), narrow.sequenceBytes(usual), usual)
                .shareOf(wide, usual);
        long second = new MemoryAccount(memory, List.of(narrow))
                .beside(wide.bytes(usual), wide.sequenceBytes(usual), usual)
                .shareOf(narrow, usual);
        assertEquals(6e9, first + second, 10);
        assertEquals(first / 500_000, second / 20_000, "both hold equally many positions");
    }

    @ParameterizedTest
    @CsvSource({
        "3200000, 3200000",
        "400000000, 400000000",
        "600000000, 400000000",
        "900000000, 500000000",
        "4000000000, 3600000000"
    })
    void theProcessTakesItsPartOfAnOfferThatCanHoldIt(long offered, long usable) {
        assertEquals(usable, MemoryAccount.usableBytes(offered));
    }

    /** The node knows nothing of the coordinator's setting. */
    @ParameterizedTest
    @CsvSource({"8192, 16, 256", "8192, 300, 300", "8192, 0, 4096", "128, 16, 128"})
    void aPlanLeavesRoomForWhatANodeDemands(int modelsOwn, int chosen, int planned) {
        assertEquals(planned, MemoryAccount.wantedContext(modelsOwn, chosen));
        assertTrue(planned >= MemoryAccount.leastContext(MemoryAccount.wantedContext(modelsOwn, 0)));
    }

    @Test
    void theLongestContextIsWhatTheWeightsLeave() {
        ContextFitting fitting = fitting(32 * (LAYER_BYTES + 6000 * POSITION_BYTES));
        assertEquals(5000, fitting.longestContext(5000));
        assertEquals(6000 / 64 * 64, fitting.longestContext(100_000));
        assertEquals(0, fitting(32 * LAYER_BYTES).longestContext(5000));
        assertTrue(fitting.place().fetches());
    }

    @ParameterizedTest
    @CsvSource({"8000000000, 4096", "12000000000, 32768", "18000000000, 49152"})
    void aSecondMachineIsTakenForARoomyContext(long memory, int context) {
        ContextFitting fitting = fitting(memory, memory);
        assertEquals(context, fitting.roomy(fitting.place()).context());
    }

    @ParameterizedTest
    @CsvSource({"4096, false, false", "4095, true, false", "0, false, false", "-1, false, true"})
    void layersSpreadFromANodeThatLacksRoomForItsContextOrItsWeights(
            int positions, boolean lengthens, boolean endsPaging) {
        PlacementPlanner.Question question = place(32 * (LAYER_BYTES + positions * POSITION_BYTES), 4_000_000_000L)
                .cut()
                .question();
        var alone = new Placement(Collections.nCopies(32, List.of(id(0))));
        PlacementPlan halves = PlacementPlanner.predict(
                question,
                new Placement(IntStream.range(0, 32)
                        .mapToObj(layer -> List.of(id(layer / 16)))
                        .toList()));
        assertEquals(lengthens, RebalancePolicy.choose(question, halves, alone) != null);
        assertEquals(endsPaging, RebalancePolicy.endsPaging(question, halves, alone));
    }

    @Test
    void aContextGetsWhatTheWeightsAndThreeStatesLeave() {
        var stage = new MemoryAccount.Stage(1000, 10, 100);
        var account = new MemoryAccount(4600, List.of(stage, stage));
        assertEquals(100, account.longestContext(4096));
        assertEquals(1300, account.shareOf(stage, 100));
    }
}
