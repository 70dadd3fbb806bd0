package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.LayerRange;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Sampling;
import shoal.core.scheduling.SnapshotPlan;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.verticles.TinyModels;

/** The scheduler over real layers with states, windows, wide rows and draft blocks, with a cut after every layer. */
class SnapshotStagesTest {
    @ParameterizedTest
    @ValueSource(strings = {"qwen35-nextn", "gemma4-e2b", "nemotron_h", "deepseek4", "glm4moe"})
    void answersSurviveForksDraftsAndLosses(String name) throws IOException {
        survive(TinyModels.file(name));
    }

    private static void survive(Path path) throws IOException {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                ModelFile file = ModelFile.open(path)) {
            var settings = new StageSettings(kernels, 512, CacheType.F16);
            List<Stage> layers = IntStream.range(
                            0, Architectures.config(file.header()).layers())
                    .mapToObj(layer -> Architectures.open(file, new LayerRange(layer, layer), settings))
                    .toList();
            try (var alone = LocalGenerator.open(file, settings);
                    var loop = new StageLoop(alone.tokenizer(), layers, ActivationType.F32, 50_000_000, 1 << 26)) {
                check(alone, loop, layers);
            } finally {
                layers.forEach(Stage::close);
            }
        }
    }

    @Tag("deep")
    @Tag("families")
    @ParameterizedTest
    @ValueSource(
            strings = {
                "qwen35",
                "qwen35moe",
                "qwen3next",
                "gemma4-moe",
                "gemma4-dense",
                "qwen3vl",
                "qwen3vlmoe",
                "qwen2vl",
                "deepseek2",
                "deepseek2-lite",
                "deepseek2-glm",
                "deepseek2-kimi",
                "minimax-m2",
                "mistral3",
                "lfm2",
                "lfm2moe",
                "nemotron_h_moe",
                "qwen4exp"
            })
    void soDoThoseOfTheOtherFamilies(String name) throws IOException {
        answersSurviveForksDraftsAndLosses(name);
    }

    /** These have no file among the test data. */
    @Tag("deep")
    @Tag("families")
    @ParameterizedTest
    @ValueSource(strings = {"muse-glimmer", "granitehybrid", "glm5-next", "glm-dsa", "deepseek32", "mistral4"})
    void soDoThoseOfRandomModels(String family, @TempDir Path folder) throws IOException {
        Path path = folder.resolve("model.gguf");
        RandomModel.write(Recipe.of(family + "-tiny"), FileType.Q8_0, false, 1, path, _ -> {});
        survive(path);
    }

    /** Every ninth guess is wrong. Mirostat's state must go back with the stages' memory, and two stages are lost in the middle. */
    @ParameterizedTest
    @ValueSource(strings = {"qwen35-nextn", "gemma4-e2b", "nemotron_h"})
    void draftsThatRunAheadLeaveNoTrace(String name) throws IOException {
        try (Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                ModelFile file = ModelFile.open(TinyModels.file(name))) {
            var settings = new StageSettings(kernels, 512, CacheType.F16);
            List<Stage> layers = IntStream.range(
                            0, Architectures.config(file.header()).layers())
                    .mapToObj(layer -> Architectures.open(file, new LayerRange(layer, layer), settings))
                    .toList();
            Sampling sampling = new Sampling(2, 0, 1, 0, 1)
                    .withMirostat(new Sampling.Mirostat(2, 0.5f))
                    .withLogitBias(Tokenizers.of(file.header()).endOfGeneration().stream()
                            .map(end -> new Sampling.Bias(end, -100))
                            .toList());
            List<Integer> prompt = new Random(1).ints(20, 10, 250).boxed().toList();
            var said = new ArrayList<>(prompt);
            IntUnaryOperator guess = position -> position % 9 == 0 || position >= said.size() ? 11 : said.get(position);
            try (var alone = LocalGenerator.open(file, settings);
                    var loop =
                            new StageLoop(alone.tokenizer(), layers, ActivationType.F32, 50_000_000, 1 << 26, guess)) {
                int[] ids = prompt.stream().mapToInt(id -> id).toArray();
                said.addAll(alone.generate(GenerationRequest.of(ids, StageLoop.TOKENS, sampling), _ -> {})
                        .tokens());
                loop.submit(1, prompt, sampling);
                assertAsAlone(alone, loop, 1, prompt, sampling);
                loop.submit(2, prompt, sampling);
                while (loop.said.get(2L).size() < 12) {
                    assertTrue(loop.step());
                }
                loop.takeOver(0, layers.size() - 1);
                assertAsAlone(alone, loop, 2, prompt, sampling);
                assertEquals(0, loop.failures);
                assertTrue(loop.unverified > SnapshotPlan.MOST_DRAFTED, "ran ahead by " + loop.unverified);
            } finally {
                layers.forEach(Stage::close);
            }
        }
    }

    private static void check(LocalGenerator alone, StageLoop loop, List<Stage> layers) {
        // With only two tokens to choose from, about half of all guesses are right.
        Sampling sampling = new Sampling(5, 2, 1, 0, 1)
                .withLogitBias(List.of(new Sampling.Bias(65, 100), new Sampling.Bias(66, 100)));
        List<Integer> first = new Random(1).ints(284, 10, 250).boxed().toList();
        List<Integer> second =
                Stream.concat(first.stream().limit(280), Stream.of(11, 12, 13)).toList();
        int last = layers.size() - 1;
        int[][] losses = {{last}, {0, 1}, IntStream.rangeClosed(0, last).toArray()};

        loop.submit(1, first, sampling);
        for (int i = 0; i < losses.length; i++) {
            while (loop.said.get(1L).size() <= 3 * i) {
                assertTrue(loop.step());
            }
            loop.takeOver(losses[i]);
        }
        assertAsAlone(alone, loop, 1, first, sampling);
        loop.submit(2, second, sampling);
        assertAsAlone(alone, loop, 2, second, sampling);

        assertEquals(272, loop.read.get(2L).cached());
        assertEquals(0, loop.failures);
        // A stage that remembers nothing has no copies. Stages that took over may have none before the next checkpoint.
        boolean allRemember = layers.stream()
                .noneMatch(stage -> stage.layout().keptBy(stage.range()).isEmpty());
        assertEquals(allRemember, loop.scheduler.takenUpPositions() >= 2 * 256, "copies were taken up");
        assertTrue(loop.scheduler.acceptedTokens() > 0, "guesses were right");
        assertTrue(loop.scheduler.acceptedTokens() < loop.scheduler.draftedTokens(), "guesses were wrong");
    }

    private static void assertAsAlone(
            LocalGenerator alone, StageLoop loop, long session, List<Integer> prompt, Sampling sampling) {
        while (loop.step()) {}
        var told = new ArrayList<LocalGenerator.Token>();
        var request = GenerationRequest.of(prompt.stream().mapToInt(id -> id).toArray(), StageLoop.TOKENS, sampling)
                .withDrafter((_, _) -> new int[0]);
        assertEquals(alone.generate(request, told::add).tokens(), loop.said.get(session));
        assertEquals(told.getLast().logprob(), loop.lastLogProbability);
    }
}
