package shoal.bridge.kernel;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;

import java.lang.foreign.MemorySegment;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** Long contexts and many threads divide attention and experts in other ways, none of which may change a bit. */
@Tag("kernels")
class ManyThreadsTest {
    @ParameterizedTest
    @CsvSource({
        "gpt-oss-tiny, F16",
        "qwen35moe-tiny, Q8_0",
        "gemma2-tiny, F32",
        "deepseek32-tiny, F16",
        "qwen35moe-tiny, INT8"
    })
    void anyNumberOfThreadsGivesTheBitsOfOne(String like, CacheType cache) {
        try (var model = new RandomSource(Recipe.of(like), FileType.F16, 1)) {
            float[][] expected = logits(model, cache, 1);
            for (int threads : new int[] {3, 16}) {
                assertArrayEquals(expected, logits(model, cache, threads), threads + " threads");
            }
        }
    }

    private static float[][] logits(RandomSource model, CacheType cache, int threads) {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, threads))
                        .kernels();
                Stage stage = Architectures.open(
                        model,
                        Architectures.config(model.header()).allLayers(),
                        new StageSettings(kernels, 2048, cache));
                SequenceMemory sequence = stage.openSequence()) {
            return IntStream.of(900, 185, 1, 5, 1, 17)
                    .mapToObj(tokens -> {
                        float[] out = new float[tokens * stage.outputWidth()];
                        stage.run(
                                Batch.ofTokens(
                                        sequence,
                                        sequence.length(),
                                        new Random(tokens).ints(tokens, 0, 512).toArray(),
                                        Batch.Wanted.ALL),
                                MemorySegment.ofArray(out));
                        return out;
                    })
                    .toArray(float[][]::new);
        }
    }
}
