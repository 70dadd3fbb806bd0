package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.Collections;
import java.util.List;
import java.util.Set;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.command.Result;

/** Ten layers, on a machine whose GPU takes 1 ms for one and its CPU 10, and on another whose CPU takes the given time. */
class OffloadingTest {
    @ParameterizedTest
    @CsvSource({"10, 5, 10, 10", "4, 5, 4, 34", "4, 20, 10, 64"})
    void aGpuGetsWhatFitsAndTheFasterCpuTheRest(int fitting, long otherMillis, long layers, long millis) {
        var gpu = node(1, 1, new Offloading(100L * fitting, 10));
        PlacementPlan plan = PlacementPlanner.place(new PlacementPlanner.Question(
                Collections.nCopies(10, 100L),
                List.of(gpu, node(2, otherMillis, Offloading.NONE)),
                gpu.id(),
                (from, to) -> from.equals(to) ? 0 : 1_000,
                1,
                false));
        assertEquals(
                layers,
                IntStream.range(0, 10)
                        .filter(part -> plan.placement().first(part).equals(gpu.id()))
                        .count());
        assertEquals(
                millis * 1_000_000,
                plan.runs().stream().mapToLong(PlacementPlan.Run::nanos).sum());
    }

    private static PlacementPlanner.Candidate node(int id, long millis, Offloading gpu) {
        return new PlacementPlanner.Candidate(
                new NodeId(Hash256.sha256(new byte[] {(byte) id})),
                10_000,
                Set.of(),
                null,
                Collections.nCopies(10, millis * 1_000_000),
                PlacementPlanner.Doubt.NONE,
                gpu);
    }

    @Test
    void theFirstDeviceThatTakesLayersCounts() {
        var without = new Result.ComputeDevice("cpu", "cpu", "", 1, 1);
        var gpu = new Result.ComputeDevice("gpu", "gpu", "", 1, 1, 400, 250);
        assertEquals(Offloading.NONE, Offloading.of(List.of(without)));
        assertEquals(new Offloading(400, 2.5), Offloading.of(List.of(without, gpu)));
    }

    /** The model has 200 bytes of weights, and its one sequence needs as many again. */
    @Test
    void aSequenceTakesRoomOnTheGpuToo() {
        var gpu = new PlacementPlanner.Candidate(
                node(1, 1, Offloading.NONE).id(),
                400,
                Set.of(),
                null,
                List.of(1000L),
                PlacementPlanner.Doubt.NONE,
                new Offloading(200, 3));
        var question = new PlacementPlanner.Question(
                List.of(200L),
                List.of(gpu),
                gpu.id(),
                (_, _) -> 0,
                1,
                false,
                CutCosts.even(List.of(new LayerRange(0, 0)), 2, 100));
        assertEquals(2000, PlacementPlanner.place(question).tokenNanos());
    }

    @Test
    void layersLieOnTheGpuInUseAsFarAsTheyFit() {
        var idle = new Result.ComputeDevice("opencl:0", "card", "", 1000, 0, 0, 100);
        List<Result.ComputeDevice> both =
                List.of(idle, new Result.ComputeDevice("vulkan:0", "card", "", 1000, 0, 700, 900));
        assertEquals(500, Offloading.bytesOnGpu(both, "vulkan:0 (card)", 0, 500));
        assertEquals(400, Offloading.bytesOnGpu(both, "vulkan:0 (card)", 300, 500));
        assertEquals(900, Offloading.bytesOnGpu(List.of(idle), "opencl:0 (card)", 0, 900));
        assertEquals(0, Offloading.bytesOnGpu(List.of(idle), "native-avx2", 0, 500));
    }
}
