package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import java.io.IOException;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.bridge.kernel.ggml.GgmlKernels;
import shoal.codec.SharedData;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.LayerLoop;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.SplitPlanner;
import shoal.engine.Publishers;
import shoal.engine.model.Batch;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageMemory;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;

/** The families that have no recipe, with the tiny models of {@code publishers}. {@code PublishersIT} holds their results to transformers'. */
@Tag("deep")
@Tag("publishers")
public class PublishedFamiliesTest {
    private static final String LOOP = "inkling2-mini";

    static List<String> names() throws Exception {
        return Publishers.withoutRecipes();
    }

    /** The logits or the embedding behind the publisher's prompt. */
    public static float[] result(ModelFile file, JsonNode results) {
        try (Kernels cpu = EmbeddingChain.kernels("cpu")) {
            return result(file, results, cpu);
        }
    }

    private static float[] result(ModelFile file, JsonNode results, Kernels kernels, int... cuts) {
        int[] prompt = SharedData.ints(results.get("prompt_tokens"));
        if (results.has("embedding")) {
            return EmbeddingChain.embed(file, kernels, cuts.length + 1, prompt)[0];
        }
        try (var chain = new Chain(
                file, new StageSettings(kernels, results.get("context").asInt(), CacheType.F32), cuts)) {
            return chain.logits(prompt);
        }
    }

    private static int[] allCuts(ModelFile file) {
        return LayerLoop.units(file.header()).stream()
                .skip(1)
                .mapToInt(LayerRange::first)
                .toArray();
    }

    @ParameterizedTest
    @MethodSource("names")
    void eachCutAndEachProcessorGivesTheSameBits(String name) throws IOException {
        try (ModelFile file = ModelFile.open(Publishers.gguf(name))) {
            JsonNode results = Publishers.results(name);
            float[] whole = result(file, results);
            for (String provider : List.of("cpu", "vector", "scalar")) {
                try (Kernels kernels = EmbeddingChain.kernels(provider)) {
                    assertArrayEquals(whole, result(file, results, kernels, allCuts(file)), provider);
                }
            }
        }
    }

    @ParameterizedTest
    @MethodSource("names")
    void aDeviceComputesItOrLeavesItToTheProcessor(String name) throws IOException {
        try (ModelFile file = ModelFile.open(Publishers.gguf(name));
                Kernels device = EmbeddingChain.kernels("opencl")) {
            JsonNode results = Publishers.results(name);
            assertArrayEquals(result(file, results), result(file, results, device), 5e-3f);
        }
    }

    /** A fork and its parent also go on side by side, token by token. */
    @ParameterizedTest
    @MethodSource("names")
    void ggmlComputesIt(String name) throws IOException {
        try (ModelFile file = ModelFile.open(Publishers.gguf(name));
                GgmlKernels device = GgmlBuilds.TWIN.open(Long.MAX_VALUE)) {
            JsonNode results = Publishers.results(name);
            float[] expected = result(file, results);
            GgmlModelsTest.assertClose(expected, result(file, results, device));
            if (!results.has("embedding")) {
                int[] prompt = SharedData.ints(results.get("prompt_tokens"));
                int at = prompt.length - 2;
                try (var chain = new Chain(
                        file, new StageSettings(device, results.get("context").asInt(), CacheType.F32))) {
                    List<SequenceMemory> first = chain.open();
                    chain.run(Batch.Wanted.NONE, new Chain.Part(first, 0, Arrays.copyOf(prompt, at)));
                    List<SequenceMemory> fork = chain.fork(first, at);
                    float[] both = {};
                    for (; at < prompt.length; at++) {
                        int[] next = {prompt[at]};
                        both = chain.run(
                                Batch.Wanted.LAST, new Chain.Part(first, at, next), new Chain.Part(fork, at, next));
                    }
                    GgmlModelsTest.assertClose(expected, Arrays.copyOfRange(both, expected.length, both.length));
                }
            }
            device.requireNoFailure();
        }
    }

    /** Each pass of a loop has a state of its own, which a snapshot must have too. */
    @ParameterizedTest
    @MethodSource("names")
    void aForkGoesOnTokenByTokenAsThePromptDoes(String name) throws IOException {
        JsonNode results = Publishers.results(name);
        int[] prompt = SharedData.ints(results.get("prompt_tokens"));
        int at = prompt.length - 5;
        try (ModelFile file = ModelFile.open(Publishers.gguf(name));
                Kernels cpu = EmbeddingChain.kernels("cpu")) {
            if (results.has("embedding")) {
                assertArrayEquals(
                        result(file, results), EmbeddingChain.embed(file, cpu, 1, new int[] {1, 2}, prompt)[1]);
                return;
            }
            try (var chain = new Chain(file, new StageSettings(cpu, 1024, CacheType.F16), allCuts(file))) {
                List<SequenceMemory> first = chain.open();
                float[] whole = chain.run(Batch.Wanted.LAST, new Chain.Part(first, 0, prompt, at));
                List<SequenceMemory> fork = chain.fork(first, at);
                float[] last = {};
                for (int position = at; position < prompt.length; position++) {
                    last = chain.run(Batch.Wanted.LAST, new Chain.Part(fork, position, new int[] {prompt[position]}));
                }
                assertArrayEquals(whole, last);
            }
        }
    }

    @Test
    void aLoopIsOnePartWhoseCacheAndWorkCountEachPass() throws Exception {
        Publishers.names();
        try (ModelFile file = ModelFile.open(Publishers.gguf(LOOP));
                Kernels cpu = EmbeddingChain.kernels("cpu")) {
            Gguf header = file.header();
            var loop = new LayerRange(2, 5);
            LayerWeights.Part part = LayerWeights.ofLayers(header).get(2);
            assertEquals(loop, part.layers());
            assertEquals(3, (double) part.tokenBytes() / part.memoryBytes(), 0.01);
            StageMemory two = Architectures.memory(header, new LayerRange(0, 1), CacheType.F16);
            StageMemory looped = Architectures.memory(header, loop, CacheType.F16);
            assertEquals(2 * 3 * two.cacheBytesPerToken(), looped.cacheBytesPerToken());
            assertEquals(2 * 3, (double) looped.snapshotBytes() / two.snapshotBytes(), 0.01);
            assertEquals(
                    "layers 0-3 cannot be a stage, since each token passes layers 2-5 3 times, so one machine must have them all. Cut before or behind those",
                    assertThrows(MalformedException.class, () -> new Chain(file, StageSettings.of(cpu), 4))
                            .getMessage());
            for (int count = 1; count <= 5; count++) {
                SplitPlanner.plan(header, Hash256.sha256(new byte[0]), "loop.gguf", file.sizeBytes(), count)
                        .shards()
                        .forEach(shard -> LayerLoop.requireWhole(header, shard.layers()));
            }
        }
    }

    /** A holder of experts is asked by the layer, however often the layers before it are passed. */
    @Test
    void anExpertBehindTheLoopIsFoundByItsLayer() throws Exception {
        Publishers.names();
        try (ModelFile file = ModelFile.open(Publishers.gguf(LOOP));
                Kernels cpu = EmbeddingChain.kernels("cpu");
                var whole = new Chain(file, StageSettings.of(cpu));
                var cut = new Chain(file, StageSettings.of(cpu), 7)) {
            float[] row = Scope.filled(48, 0.5);
            assertArrayEquals(
                    cut.last().compiled().runExpert(0, 3, row),
                    whole.last().compiled().runExpert(7, 3, row));
        }
    }
}
