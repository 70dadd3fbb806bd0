package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.SplitKernels;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.codec.SharedData;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelFile;
import shoal.engine.model.PictureRow;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;

/** Every reference model on ggml's devices. */
@Tag("deep")
@Tag("ggml")
class GgmlModelsTest {
    /** Of the largest logit. It is the references' tolerance for F16, in which ggml looks up GELU and Vulkan multiplies. */
    private static final double TOLERANCE = 6e-3;

    private static final List<String> FOLDERS =
            List.of(References.RECORDED, "arch", "arch-2026", "quants", "arch-2026/quants");

    private final Kernels cpu = EmbeddingChain.kernels("cpu");

    private interface Check {
        void run(Kernels ggml, ModelFile file, JsonNode model) throws Exception;
    }

    @AfterEach
    void close() {
        cpu.close();
    }

    /** @param names a pattern for the models' names */
    private Stream<DynamicTest> each(GgmlBuilds build, String folder, String names, Check check) {
        return References.each(folder, names, build + " ", (file, model) -> {
            try (GgmlKernels device = build.open(Long.MAX_VALUE)) {
                // The oldest leaves Gated DeltaNet to Shoal's own kernels.
                check.run(
                        build == GgmlBuilds.OLDEST
                                ? new SplitKernels(List.of(
                                        new SplitKernels.Share(device, SplitKernels.AS_MANY_AS_FIT),
                                        new SplitKernels.Share(cpu, 0)))
                                : device,
                        file,
                        model);
                device.requireNoFailure();
            }
        });
    }

    Stream<DynamicTest> all(GgmlBuilds build, String cached) {
        return Stream.of(
                        FOLDERS.stream()
                                .flatMap(folder -> each(build, folder, ".*", GgmlModelsTest::givesTheReference)),
                        Stream.of(References.RECORDED, "arch", "arch-2026")
                                .flatMap(folder -> each(build, folder, cached, this::sharesAndExportsItsCache)),
                        each(build, "embeddings", ".*", this::embeds),
                        each(build, "arch-2026", "gemma4-dense|qwen3vl", this::takesPictures),
                        Stream.of(References.RECORDED, "arch-2026")
                                .flatMap(folder -> each(
                                        build,
                                        folder,
                                        "glm4moe|qwen35-nextn|glm5-next",
                                        (ggml, file, model) ->
                                                HybridFamiliesTest.compareDrafts(file, ggml, model, TOLERANCE))))
                .flatMap(tests -> tests);
    }

    @TestFactory
    Stream<DynamicTest> onTheCpuBackEnd() {
        return Stream.concat(all(GgmlBuilds.NEWEST, "(?!gpt-oss).*"), all(GgmlBuilds.OLDEST, "qwen3|nemotron_h"));
    }

    Stream<DynamicTest> tokenByToken(GgmlBuilds build) {
        return FOLDERS.stream()
                .flatMap(folder -> each(build, folder, ".*", (ggml, file, model) -> compare(ggml, file, model, 0, 1)));
    }

    private static void givesTheReference(Kernels ggml, ModelFile file, JsonNode model) {
        compare(ggml, file, model, file.header().architecture().equals("deepseek4") ? 2 : 1, 1_000);
    }

    private static void compare(Kernels ggml, ModelFile file, JsonNode model, int number, int batch) {
        try (var chain =
                new Chain(file, new StageSettings(ggml, model.get("n_ctx").asInt()))) {
            JsonNode prompt = model.get("prompts").get(number);
            int[] tokens = SharedData.ints(prompt.get("prompt_tokens"));
            int last = tokens.length - 1;
            List<SequenceMemory> sequence = chain.open();
            for (int at = 0; at < last; at += batch) {
                chain.run(
                        Batch.Wanted.NONE,
                        new Chain.Part(sequence, at, Arrays.copyOfRange(tokens, at, Math.min(last, at + batch))));
            }
            float[] logits = chain.run(Batch.Wanted.LAST, new Chain.Part(sequence, last, new int[] {tokens[last]}));
            float[] expected = EmbeddingChain.floats(prompt.get("exact").get("logits"));
            assertClose(
                    expected,
                    logits,
                    Math.max(TOLERANCE, 3 * prompt.path("llamacpp_max_abs_diff").asDouble(0) / largest(expected)));
        }
    }

    /** One batch continues a sequence after wrong drafts, a fork of it, and a copy that went to the CPU and back. */
    private void sharesAndExportsItsCache(Kernels ggml, ModelFile file, JsonNode model) {
        int[] tokens = new Random(1).ints(50, 0, 250).toArray();
        int[] cuts =
                IntStream.range(1, Architectures.config(file.header()).layers()).toArray();
        int shared = 21;
        int[] rest = Arrays.copyOfRange(tokens, shared, tokens.length);
        try (var chain = new Chain(file, new StageSettings(ggml, 256), cuts);
                var plain = new Chain(file, new StageSettings(cpu, 256), cuts)) {
            float[] expected = plain.logits(tokens);
            List<SequenceMemory> sequence = chain.open();
            chain.run(
                    Batch.Wanted.NONE,
                    new Chain.Part(sequence, 0, Arrays.copyOf(Arrays.copyOf(tokens, 35), 38), shared, 35));
            List<SequenceMemory> exported = HybridFamiliesTest.copy(sequence, plain.open(), shared);
            float[] all = chain.run(
                    Batch.Wanted.LAST,
                    new Chain.Part(chain.fork(sequence, shared), shared, rest),
                    new Chain.Part(sequence, 35, Arrays.copyOfRange(tokens, 35, tokens.length)),
                    new Chain.Part(HybridFamiliesTest.copy(exported, chain.open(), shared), shared, rest));
            for (int at = 0; at < all.length; at += expected.length) {
                assertClose(expected, Arrays.copyOfRange(all, at, at + expected.length), TOLERANCE);
            }
            assertClose(expected, plain.run(Batch.Wanted.LAST, new Chain.Part(exported, shared, rest)), TOLERANCE);
        }
    }

    /** The text takes several passes, and the cache grows under it. */
    @ParameterizedTest
    @EnumSource(mode = EnumSource.Mode.EXCLUDE, names = "INT8") // Only the CPU has it.
    void exportsALongTextInEachCacheType(CacheType type) throws Exception {
        int[] tokens = new Random(2).ints(700, 0, 250).toArray();
        try (var model = new RandomSource(Recipe.of("qwen35-tiny"), FileType.F32, 1);
                Kernels ggml = GgmlBuilds.NEWEST.open(Long.MAX_VALUE);
                var chain = new Chain(model, new StageSettings(ggml, 1_024, type));
                var plain = new Chain(model, new StageSettings(cpu, 1_024, type))) {
            List<SequenceMemory> sequence = chain.open();
            chain.run(Batch.Wanted.NONE, new Chain.Part(sequence, 0, Arrays.copyOf(tokens, 100)));
            chain.run(Batch.Wanted.NONE, new Chain.Part(sequence, 100, Arrays.copyOfRange(tokens, 100, 699)));
            float[] found = plain.run(
                    Batch.Wanted.LAST,
                    new Chain.Part(HybridFamiliesTest.copy(sequence, plain.open(), 699), 699, new int[] {tokens[699]}));
            assertClose(plain.logits(tokens), found, TOLERANCE);
        }
    }

    private void embeds(Kernels ggml, ModelFile file, JsonNode model) {
        int[][] texts = model.path(model.has("texts") ? "texts" : "pairs")
                .valueStream()
                .map(text -> SharedData.ints(text.get("tokens")))
                .toArray(int[][]::new);
        float[][] expected = EmbeddingChain.embed(file, cpu, 1, texts);
        float[][] found = EmbeddingChain.embed(file, ggml, 2, texts);
        IntStream.range(0, texts.length).forEach(i -> assertClose(expected[i], found[i], TOLERANCE));
    }

    private void takesPictures(Kernels ggml, ModelFile file, JsonNode model) {
        assertClose(afterPicture(cpu, file), afterPicture(ggml, file), TOLERANCE);
    }

    /** The picture lies across the place where a pass would end. */
    private static float[] afterPicture(Kernels kernels, ModelFile file) {
        try (var chain = new Chain(file, StageSettings.of(kernels))) {
            int width = chain.last().pictureWidth();
            var random = new Random(3);
            int[] tokens = random.ints(80, 0, 250).toArray();
            float[] rows = new float[tokens.length * width];
            for (int t = 58; t < 70; t++) {
                tokens[t] = 0;
                System.arraycopy(
                        new float[] {1, 58 - t, -(t % 4), -(t % 3), 69 - t}, 0, rows, t * width, PictureRow.VECTOR);
                for (int c = PictureRow.VECTOR; c < width; c++) {
                    rows[t * width + c] = (float) random.nextGaussian();
                }
            }
            return Chain.run(
                    chain.last(),
                    Batch.ofTokens(chain.open().getFirst(), 0, tokens, Batch.Wanted.ALL)
                            .withPictures(MemorySegment.ofArray(rows)));
        }
    }

    private static double largest(float[] values) {
        return IntStream.range(0, values.length)
                .mapToDouble(i -> Math.abs(values[i]))
                .max()
                .orElseThrow();
    }

    static void assertClose(float[] expected, float[] found) {
        assertClose(expected, found, TOLERANCE);
    }

    private static void assertClose(float[] expected, float[] found, double tolerance) {
        assertEquals(expected.length, found.length);
        double error = IntStream.range(0, found.length)
                .mapToDouble(i -> Math.abs(found[i] - expected[i]))
                .max()
                .orElseThrow();
        assertEquals(0, error / largest(expected), tolerance);
    }
}
