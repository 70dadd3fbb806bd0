package shoal.verticles.cli.machine;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.ContextLengths;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.LayerWeights;
import shoal.core.placement.CutCosts;
import shoal.core.placement.Offloading;
import shoal.verticles.agents.CodingAgent;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.forecast.MachineCapacity;
import shoal.verticles.forecast.ModelRecommendation;
import shoal.verticles.forecast.ModelRequirements;
import shoal.verticles.forecast.PlacementForecast;
import shoal.verticles.forecast.SwarmCapacity;
import shoal.verticles.hub.ModelCatalogue;

class ForecastTest {
    private static final long GB = 1_000_000_000;
    private static final SwarmCapacity SWARM = new SwarmCapacity(
            List.of(
                    new MachineCapacity(
                            "laptop", "a", 12 * GB, 4, 4, Map.of(GgmlType.Q4_K, 10 * GB), 0, Offloading.NONE),
                    new MachineCapacity("desk", "b", 8 * GB, 4, 4, Map.of(GgmlType.Q4_K, 40 * GB), 0, Offloading.NONE),
                    new MachineCapacity("older", "c", 4 * GB, 4, 4, Map.of(), 200_000_000, Offloading.NONE)),
            List.of());

    @ParameterizedTest
    @CsvSource({
        "8, 8, fits on desk alone, 5",
        "8, 1, fits on desk alone, 40",
        "10, 10, fits on desk + laptop, 2.5",
        "10, 0, fits on laptop alone, 0",
        "24, 24, fits on desk + laptop + older, 0.5",
        "25, 25, needs 1.0 GB more memory, 0"
    })
    void theFastestMachinesFillFirst(long memory, long read, String where, double speed) {
        PlacementForecast forecast = SWARM.forecast(needs(memory, 0, read));
        assertEquals(where, forecast.where());
        assertEquals(1 / (1 / speed + SwarmCapacity.TOKEN_SECONDS), forecast.tokensPerSecond(), 1e-4);
    }

    /** Layers of a gigabyte each. */
    private static ModelRequirements needs(long gigabytes, long positionBytes, long readGigabytes) {
        List<LayerRange> layers = IntStream.range(0, (int) gigabytes)
                .mapToObj(layer -> new LayerRange(layer, layer))
                .toList();
        return new ModelRequirements(
                layers.stream()
                        .map(layer -> new LayerWeights.Part(layer, GB, GB))
                        .toList(),
                CutCosts.even(layers, positionBytes, ContextLengths.USUAL),
                false,
                readGigabytes * GB,
                GgmlType.Q4_K);
    }

    @Test
    void aModelThatFitsOnlyWithAShorterContextIsToldSo() {
        // The three take 11, 7 and 3 layers, which leaves the first 1 GB for 11 times 100 kB a position.
        assertEquals(
                "fits on desk + laptop + older with a context of 896 tokens",
                SWARM.forecast(needs(21, 100_000, 21)).where());
    }

    @Test
    void layersAreNotCutToFillTheMachines() {
        PlacementForecast forecast = SWARM.forecast(needs(23, 1, 23));
        assertFalse(
                forecast.fits(), "23 GB seem to fit 24, but no machine has room for a context beside its last layer");
        assertEquals("needs 1.0 GB more memory", forecast.where());
    }

    @ParameterizedTest
    @CsvSource({
        "100, 400, gpt-oss:120b, qwen3.6:35b",
        "100, 5, llama3.2:1b-q4_k_m, qwen3.5:0.8b",
        "2, 400, llama3.2:1b-q4_k_m, qwen3.5:0.8b"
    })
    void theAblestModelThatFitsAndIsQuickEnoughIsPicked(long memory, long speed, String chat, String code) {
        Map<GgmlType, Long> speeds =
                Stream.of(GgmlType.values()).collect(Collectors.toMap(type -> type, _ -> speed * GB));
        var pc = new MachineCapacity("pc", "a", memory * GB, 4, 4, speeds, 0, Offloading.NONE);
        assertEquals(
                List.of(chat, code),
                ModelRecommendation.of(new SwarmCapacity(List.of(pc), List.of())).stream()
                        .limit(2)
                        .map(ModelRecommendation::name)
                        .toList());
    }

    @ParameterizedTest
    @CsvSource({"400, ''", "5, Slower"})
    void aSlowSwarmIsAlsoToldOfABetterModel(long speed, String expected) {
        Map<GgmlType, Long> speeds =
                Stream.of(GgmlType.values()).collect(Collectors.toMap(type -> type, _ -> speed * GB));
        var pc = new MachineCapacity("pc", "a", 100 * GB, 4, 4, speeds, 0, Offloading.NONE);
        String text = ModelRecommendation.of(new SwarmCapacity(List.of(pc), List.of()))
                .getFirst()
                .text();
        assertEquals(expected, text.replaceAll("(?s).*(Slower).*|.*", "$1"), text);
    }

    @Test
    void aLongDownloadComesWithItsTimeAndAShortOne() {
        Map<GgmlType, Long> speeds = Stream.of(GgmlType.values()).collect(Collectors.toMap(type -> type, _ -> 30 * GB));
        var pc = new MachineCapacity("pc", "a", 24 * GB, 4, 4, speeds, 0, Offloading.NONE);
        String text = ModelRecommendation.of(new SwarmCapacity(List.of(pc), List.of()))
                .getFirst()
                .text();
        assertTrue(text.matches("(?s).*23 min to download at 100 Mbit/s.*sooner: \\S+ \\(.*, [1-5] min\\).*"), text);
    }

    @Test
    void everyAgentTakesThePickForCode() {
        var picked = new HashSet<String>();
        for (long memory = GB; memory < 40 * GB; memory += memory / 10) {
            var pc = new MachineCapacity("pc", "a", memory, 4, 4, Map.of(), 0, Offloading.NONE);
            ModelRecommendation.of(new SwarmCapacity(List.of(pc), List.of())).stream()
                    .filter(pick -> pick.purpose().equals("To code"))
                    .forEach(pick -> {
                        picked.add(pick.name());
                        assertTrue(
                                Stream.of(CodingAgent.values()).allMatch(agent -> pick.context() >= agent.leastContext),
                                pick::text);
                    });
        }
        assertEquals(ModelCatalogue.candidates("code").size(), picked.size(), picked::toString);
    }

    @Test
    void aSizeAlonePromisesNoShortContext() {
        MachineCapacity desk = SWARM.machines().get(1);
        PlacementForecast forecast = new SwarmCapacity(List.of(desk), List.of())
                .forecast(ModelRequirements.estimate(7_500_000_000L, GB, GgmlType.Q4_K));
        assertFalse(forecast.fits());
        assertEquals("may fit, with a short context", forecast.where());
    }

    @Test
    void rareTypesCanBeMeasured() {
        Profile.Compute small = new ProfileReader()
                .set("compute.memoryBytes=1000000")
                .set("compute.threads=1")
                .read()
                .compute();
        Set<GgmlType> types = Set.of(GgmlType.F32, GgmlType.MXFP4, GgmlType.IQ1_M, GgmlType.I32);
        SwarmCapacity alone = Capacities.alone(Environment.ofProcess(), small, types);
        types.forEach(type -> assertTrue(alone.speed(alone.machines().getFirst(), type) > 1, type::name));
    }

    @Test
    void whatDoesNotFitAGpuTakesTheCpusTime() {
        var pc = new MachineCapacity(
                "pc", "a", 32 * GB, 4, 4, Map.of(GgmlType.Q4_K, 400 * GB), 0, new Offloading(8 * GB, 10));
        PlacementForecast forecast = new SwarmCapacity(List.of(pc), List.of()).forecast(needs(20, 0, 20));
        assertEquals(1 / (8.0 / 400 + 12.0 / 40 + SwarmCapacity.TOKEN_SECONDS), forecast.tokensPerSecond(), 1e-6);
    }
}
