package shoal.engine.model;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.List;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.kernel.CacheType;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;

/** Memory is not planned for the rows of a large table, by the planner or by the node. */
class TablesTest {
    @ParameterizedTest
    @CsvSource({"QWEN4EXP, false, 2", "QWEN3, false, 1", "QWEN3, true, 0"})
    void aTableCountsWithItsFrequentRowsUnlessItIsTheOutputHeadToo(Recipe.Family family, boolean tied, int tables) {
        int experts = family == Recipe.Family.QWEN3 ? 0 : 4;
        try (var model = new RandomSource(
                new Recipe(
                        "wide",
                        family,
                        4,
                        256,
                        4,
                        2,
                        64,
                        256,
                        100_000,
                        512,
                        10_000,
                        experts,
                        experts / 2,
                        64 * experts,
                        tied),
                FileType.F32,
                1)) {
            Gguf header = model.header();
            var all = new LayerRange(0, 3);
            long memory = Architectures.memory(header, all, CacheType.F16).weightsBytes();
            List<LayerWeights.Part> parts = LayerWeights.ofLayers(header);
            assertEquals(tables * (102_400_000 - (64 << 20)), LayerWeights.bytesOnDisk(header, all), 2000);
            assertEquals(
                    header.tensors().stream().mapToLong(TensorInfo::sizeBytes).sum(),
                    memory + LayerWeights.bytesOnDisk(header, all));
            assertEquals(
                    memory,
                    parts.stream().mapToLong(LayerWeights.Part::memoryBytes).sum()
                            + LayerWeights.Shared.of(header, parts).bytesOf(true, true));
        }
    }
}
