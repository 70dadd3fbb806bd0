package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.Gguf;
import shoal.engine.generate.ContextMemory;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.CacheSetting;
import shoal.engine.model.ModelLayout;
import shoal.engine.model.StageSettings;

/** Which models get an int8 KV cache by default, and that each family computes rightly with it. */
class DefaultCacheTest {
    private static final int[] TOKENS = new Random(1).ints(90, 3, 200).toArray();

    private static CacheType format(String setting, Gguf header) {
        return CacheSetting.of(setting).format(Architectures.layout(header), Architectures.prefersInt8(header));
    }

    @ParameterizedTest
    @CsvSource({
        "auto, llama-tiny, Q4_K_M, INT8",
        "auto, qwen3moe-tiny, Q8_0, INT8",
        "auto, qwen3moe-tiny, BF16, F16",
        "auto, llama-tiny, F16, F16",
        "auto, llama-tiny, F32, F16",
        "auto, deepseek2-tiny, Q8_0, F16",
        "int8, deepseek2-tiny, Q8_0, F16",
        "int8, llama-tiny, F16, INT8",
        "f16, llama-tiny, Q8_0, F16",
        "q8_0, llama-tiny, Q8_0, Q8_0"
    })
    void onlyQuantisedWeightsWithKeysAndValuesGetInt8Unasked(
            String setting, String recipe, FileType type, CacheType expected) {
        try (var model = new RandomSource(Recipe.of(recipe), type, 1)) {
            assertEquals(expected, format(setting, model.header()));
            ModelLayout layout = Architectures.layout(model.header());
            assertEquals(
                    expected.label(),
                    ContextMemory.of(layout, expected)
                            .report(layout.config().allLayers(), 0, 0)
                            .get("cache_type"));
        }
    }

    @Test
    void headsThatDoNotFitKeepF16AndRefuseANamedInt8() {
        var recipe = new Recipe("odd", Recipe.Family.LLAMA, 2, 160, 2, 2, 80, 256, 512, 256, 10_000, 0, 0, 0, true);
        try (var model = new RandomSource(recipe, FileType.Q8_0, 1)) {
            assertEquals(CacheType.F16, format("auto", model.header()));
            var refusal = assertThrows(
                    IllegalArgumentException.class,
                    () -> Architectures.layout(model.header())
                            .cache(new LayerRange(0, 1), format("int8", model.header())));
            assertTrue(refusal.getMessage().endsWith("have 80; choose f16 or f32"), refusal::getMessage);
        }
    }

    private static Stream<String> families() {
        return Recipe.all().stream().map(Recipe::name).filter(name -> name.endsWith("-tiny"));
    }

    /** The weights are F32, since a quantised product would add its own noise to the cache's. */
    @ParameterizedTest
    @MethodSource("families")
    void int8IsCloseToF16AndKeepsItsBitsThroughCutsAndChunks(String family) {
        try (var model = new RandomSource(Recipe.of(family), FileType.F32, 1);
                Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 2))
                        .kernels()) {
            CacheType format = CacheSetting.AUTO.format(Architectures.layout(model.header()), true);
            var settings = new StageSettings(kernels, 256, format);
            try (var floats = new Chain(model, new StageSettings(kernels, 256, CacheType.F16));
                    var whole = new Chain(model, settings);
                    var cut = new Chain(
                            model,
                            settings,
                            IntStream.range(1, Recipe.of(family).layers()).toArray())) {
                double error = medianDistance(allLogits(floats), allLogits(whole));
                assertEquals(0, error, Recipe.of(family).experts() == 0 ? 0.05 : 0.15);
                if (format == CacheType.INT8) {
                    assertNotEquals(0, error);
                }
                assertArrayEquals(whole.logits(TOKENS), inChunks(cut));
            }
        }
    }

    private static float[] inChunks(Chain chain) {
        List<SequenceMemory> sequence = chain.open();
        float[] logits = {};
        int from = 0;
        for (int to : new int[] {5, 37, 38, TOKENS.length - 1, TOKENS.length}) {
            logits = chain.run(Batch.Wanted.LAST, new Chain.Part(sequence, from, Arrays.copyOfRange(TOKENS, from, to)));
            from = to;
        }
        return logits;
    }

    private static float[] allLogits(Chain chain) {
        return chain.run(Batch.Wanted.ALL, new Chain.Part(chain.open(), 0, TOKENS));
    }

    /** Over the positions, since the least change makes a mixture choose other experts at a few of them. */
    private static double medianDistance(float[] expected, float[] found) {
        int width = expected.length / TOKENS.length;
        return IntStream.range(0, TOKENS.length)
                .mapToDouble(row -> distance(expected, found, row * width, (row + 1) * width))
                .sorted()
                .toArray()[TOKENS.length / 2];
    }

    private static double distance(float[] expected, float[] found, int from, int to) {
        double error = 0;
        double all = 0;
        for (int i = from; i < to; i++) {
            error += Math.pow(found[i] - expected[i], 2);
            all += Math.pow(expected[i], 2);
        }
        return Math.sqrt(error / all);
    }
}
