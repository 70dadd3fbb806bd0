package shoal.bench.race;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.host.HostKernels;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;

class CriticalPathTest {
    @Test
    void piecesGoToTheThreadThatIsFreeFirst() {
        assertEquals(7, CriticalPath.lastEnd(new double[] {5, 2, 2, 3}, 2, 0));
        assertEquals(5, CriticalPath.lastEnd(new double[] {5, 2, 2, 3}, 16, 0));
    }

    @Test
    void threadsClaimAndReportOneAtATime() {
        assertEquals(1_000 + 64 + 1, CriticalPath.lastEnd(new double[1_000], 64, 1));
        assertEquals(1 + 1 + 100 + 1 + 1, CriticalPath.lastEnd(new double[] {100, 100}, 64, 1));
    }

    @Test
    void aStepIsCutForThreadsThatAreNotThereAndItsPartsAreNamed() {
        var path = new CriticalPath(16, null);
        try (var model = new RandomSource(Recipe.of("qwen35moe-tiny").withLayers(5), FileType.Q8_0, 1);
                var kernels = (HostKernels) KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                var step = new CutStep(model, 40, kernels, 1100, 1)) {
            step.time(path, 1);
            step.time(path, 1);
        }
        Map<String, CriticalPath.Cost> costs = path.byName();
        Stream.of("Attention", "Experts", "MatMul")
                .forEach(name ->
                        assertTrue(costs.get(name).serial() < costs.get(name).work(), name));
        Stream.of("RmsNorm", "sampling")
                .forEach(name ->
                        assertEquals(costs.get(name).work(), costs.get(name).serial(), name));
    }
}
