package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.Arena;
import java.lang.foreign.ValueLayout;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.ActivationType;
import shoal.codec.wire.Sampling;
import shoal.codec.wire.SessionToken;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** The scheduler over real layers in one thread: each of many generations says what it says alone, whoever takes over meanwhile. */
class PipelineStageTest {
    private static final Path MODEL = Path.of(System.getProperty("shoal.repository"))
            .resolve("verticles/src/main/resources/models/stories-q8_0.gguf");
    private static final int LAYERS = 8;
    private static final int STAGES = 2;
    private static final int TOKENS = StageLoop.TOKENS;

    /** Of copies that all sequences have room in; and with which some lose their place. */
    private static final long ALL = 1 << 26;

    private static final long SOME = 300_000;

    private static Kernels kernels;
    private static ModelFile file;
    private static Tokenizer tokenizer;
    private static final List<Stage> OPEN = new ArrayList<>();
    private static final List<Stage> MAGNIFIED = new ArrayList<>();

    @BeforeAll
    static void open() throws Exception {
        var settings = new KernelSettings(null, 2);
        kernels = KernelChoice.of(settings).provider().open(settings);
        file = ModelFile.open(MODEL);
        tokenizer = Tokenizers.of(file.header());
        for (int stage = 0; stage < STAGES; stage++) {
            var layers = new LayerRange(stage * LAYERS / STAGES, (stage + 1) * LAYERS / STAGES - 1);
            OPEN.add(Architectures.open(file, layers, new StageSettings(kernels, 512, CacheType.F16)));
            MAGNIFIED.add(Architectures.open(
                    new MagnifiedModel(file), layers, new StageSettings(kernels, 512, CacheType.F16)));
        }
    }

    @AfterAll
    static void close() {
        OPEN.forEach(Stage::close);
        MAGNIFIED.forEach(Stage::close);
        file.close();
        kernels.close();
    }

    private static final String SHARED =
            "Once upon a time, there was a little girl named Lily. She loved to play outside in"
                    + " the sunshine with her big red ball. One day, ";

    private static final List<String> PROMPTS = List.of(
            "Once upon a time",
            SHARED + "she saw a cat.",
            SHARED + "her ball was gone.",
            "The dog",
            SHARED + "she saw a cat. The cat saw her.",
            "Tom said");

    private static Sampling sampling(int number) {
        Sampling drawn = new Sampling(0.9f, 40, 0.95f, 0, number);
        return switch (number) {
            case 1 -> drawn;
            case 2 -> drawn.withPenalties(new Sampling.Penalties(-1, 1.3f, 0.2f, 0));
            case 3 -> Sampling.GREEDY.withGrammar("root ::= [a-z ,.]+");
            case 4 -> Sampling.GREEDY.withLogprobs(3);
            case 5 -> drawn.withMirostat(new Sampling.Mirostat(5, 0.1f));
            default -> Sampling.GREEDY;
        };
    }

    private static List<Integer> tokens(String prompt) {
        return Arrays.stream(tokenizer.encode(prompt, true, true)).boxed().toList();
    }

    private static Map<Long, List<Integer>> run(ActivationType type, long stepNanos, int takeOvers) {
        return run(type, stepNanos, takeOvers, 0);
    }

    private static Map<Long, List<Integer>> run(ActivationType type, long stepNanos, int takeOvers, long copyBytes) {
        return run(OPEN, type, stepNanos, takeOvers, copyBytes);
    }

    private static Map<Long, List<Integer>> run(
            List<Stage> layers, ActivationType type, long stepNanos, int takeOvers, long copyBytes) {
        try (StageLoop loop = new StageLoop(tokenizer, layers, type, stepNanos, copyBytes)) {
            for (int i = 0; i < PROMPTS.size(); i++) {
                loop.submit(i + 1, tokens(PROMPTS.get(i)), sampling(i));
                while (i < 4 && loop.said.get(i + 1L).size() < 3) {
                    assertTrue(loop.step());
                }
            }
            for (int i = 0; i < takeOvers; i++) {
                for (int steps = 0; steps < 7; steps++) {
                    loop.step();
                }
                loop.takeOver((i + 1) % STAGES);
            }
            while (loop.step()) {}
            assertEquals(PROMPTS.size(), loop.ended.size(), loop.ended::toString);
            assertTrue(loop.sliced > 1, "several generations went together");
            assertTrue(takeOvers == 0 || loop.replayed > 0, "the log was used");
            assertEquals(copyBytes > 0, loop.scheduler.takenUpPositions() > 0, "copies were taken up");
            if (copyBytes >= ALL) {
                assertTrue(
                        loop.scheduler.takenUpPositions() > loop.scheduler.replayedPositions(),
                        () -> "replayed " + loop.scheduler.replayedPositions() + ", taken up "
                                + loop.scheduler.takenUpPositions());
            }
            assertTrue(loop.scheduler.reusedPositions() >= 16, "a beginning was shared");
            assertEquals(loop.scheduler.kept(), loop.stages[0].sequences(), "what is over is gone");
            if (stepNanos > 1_000_000) {
                assertTrue(loop.drafted > 0, "tokens were drafted");
            }
            return loop.said;
        }
    }

    /** Exact activations: what one process says. */
    @Test
    void eachSaysWhatItSaysAlone() {
        Map<Long, List<Integer>> alone = new HashMap<>();
        try (var generator = LocalGenerator.open(file, new StageSettings(kernels, 512, CacheType.F16))) {
            for (int i = 0; i < PROMPTS.size(); i++) {
                int[] prompt = tokenizer.encode(PROMPTS.get(i), true, true);
                alone.put(
                        i + 1L,
                        generator
                                .generate(GenerationRequest.of(prompt, TOKENS, sampling(i)), _ -> {})
                                .tokens());
            }
        }
        assertEquals(alone, run(ActivationType.F32, 1000, 0));
        assertEquals(alone, run(ActivationType.F32, 1000, 3), "others took over");
        assertEquals(alone, run(ActivationType.F32, 20_000_000, 2), "over slow ways");
        assertEquals(alone, run(ActivationType.F32, 1000, 3, ALL), "others took over who had copies");
        assertEquals(alone, run(ActivationType.F32, 1000, 3, SOME), "others took over who had some copies");
    }

    @ParameterizedTest
    @EnumSource(
            value = ActivationType.class,
            names = {"F16", "Q8_0"})
    void whoTakesOverSaysTheSameToo(ActivationType type) {
        assertEquals(run(type, 1000, 0), run(type, 1000, 3));
    }

    @ParameterizedTest
    @EnumSource(names = {"F32", "F16_SCALED", "Q8_0_OUTLIERS"})
    void activationsBeyondF16SurviveReplayAndCopies(ActivationType type) {
        assertThrows(MalformedException.class, () -> run(MAGNIFIED, ActivationType.F16, 1000, 0, 0));
        var undisturbed = run(MAGNIFIED, type, 1000, 0, 0);
        assertEquals(undisturbed, run(MAGNIFIED, type, 1000, 3, 0));
        assertEquals(undisturbed, run(MAGNIFIED, type, 1000, 3, ALL));
    }

    @Test
    void promptScoresAreTheSoftmaxOfOnePassAcrossPartsTheCacheAndFailovers() {
        List<Integer> first = tokens(SHARED.repeat(4) + "she saw a cat.");
        List<Integer> second = tokens(SHARED.repeat(3) + "her ball was gone.");
        try (StageLoop loop = new StageLoop(tokenizer, OPEN, ActivationType.F32, 1000, 0)) {
            loop.submit(1, first, sampling(2).withLogprobs(2), true);
            loop.submit(2, tokens("Tom said"), sampling(0));
            for (int lost = 0; lost < STAGES; lost++) {
                for (int steps = 0; steps < 7; steps++) {
                    assertTrue(loop.step());
                }
                assertEquals(Map.of(), loop.read, "the prompt was read before the failover");
                loop.takeOver(lost);
            }
            while (loop.step()) {}
            loop.submit(3, second, sampling(3).withLogprobs(2), true);
            loop.submit(4, first, sampling(2));
            while (loop.step()) {}
            assertScores(first, loop.read.get(1L).scores());
            assertScores(second, loop.read.get(3L).scores());
            assertTrue(loop.read.get(3L).cached() >= 64);
            assertEquals(loop.said.get(4L), loop.said.get(1L), "scoring changed the answer");
        }
    }

    private static void assertScores(List<Integer> prompt, List<SessionToken> scores) {
        assertEquals(prompt.size() - 1, scores.size());
        try (Stage whole = Architectures.open(
                        file, new LayerRange(0, LAYERS - 1), new StageSettings(kernels, 512, CacheType.F16));
                var memory = whole.openSequence();
                var arena = Arena.ofShared()) {
            var batch =
                    Batch.ofTokens(memory, 0, prompt.stream().mapToInt(id -> id).toArray(), Batch.Wanted.ALL);
            var output = arena.allocate(whole.outputBytes(batch), Long.BYTES);
            whole.run(batch, output);
            float[] logits = output.toArray(ValueLayout.JAVA_FLOAT);
            for (int row = 0; row < scores.size(); row++) {
                int from = row * whole.outputWidth();
                var weights = IntStream.range(from, from + whole.outputWidth())
                        .mapToDouble(at -> Math.exp(logits[at]))
                        .summaryStatistics();
                SessionToken score = scores.get(row);
                assertEquals(
                        logits[from + prompt.get(row + 1)] - Math.log(weights.getSum()), score.logProbability(), 1e-4);
                assertEquals(
                        Math.log(weights.getMax() / weights.getSum()),
                        score.top().getFirst().logprob(),
                        1e-4);
                assertEquals(2, score.top().size());
            }
        }
    }

    /** The window has 512 positions. The change lies more than that from both ends of the cached prompt. */
    @Test
    void aSlidingWindowModelKeepsAllBeforeAChangedToken(@TempDir Path folder) throws Exception {
        var recipe = new Recipe("windowed", Recipe.Family.GEMMA3, 6, 64, 2, 1, 32, 64, 1024, 2048, 1e6f, 0, 0, 0, true);
        Path path = folder.resolve("windowed.gguf");
        RandomModel.write(recipe, FileType.Q8_0, false, 1, path, _ -> {});
        var settings = new StageSettings(kernels, 2048, CacheType.F16);
        List<Integer> before = new Random(1).ints(1200, 3, 1024).boxed().toList();
        var changed = new ArrayList<>(before.subList(0, 640));
        changed.set(600, 2);
        try (ModelFile model = ModelFile.open(path);
                Stage first = Architectures.open(model, new LayerRange(0, 2), settings);
                Stage last = Architectures.open(model, new LayerRange(3, 5), settings);
                StageLoop cached = new StageLoop(tokenizer, List.of(first, last), ActivationType.F32, 1000, 0);
                StageLoop fresh = new StageLoop(tokenizer, List.of(first, last), ActivationType.F32, 1000, 0)) {
            cached.submit(1, before, sampling(1));
            while (cached.step()) {}
            for (StageLoop loop : List.of(cached, fresh)) {
                loop.submit(2, changed, sampling(1));
                while (loop.step()) {}
            }
            assertEquals(592, cached.read.get(2L).cached());
            assertEquals(fresh.said.get(2L), cached.said.get(2L));
            assertEquals(fresh.lastLogProbability, cached.lastLogProbability);
        }
    }

    @Test
    void aNodeThatTakesOverInAnotherEncodingIsNotSentRowsInTheFormer() {
        try (StageLoop loop = new StageLoop(tokenizer, OPEN, ActivationType.F16_SCALED, 1000, 0)) {
            loop.submit(1, tokens(PROMPTS.getFirst()), sampling(0));
            while (loop.said.get(1L).size() < 3) {
                assertTrue(loop.step());
            }
            loop.type = ActivationType.F32;
            loop.takeOver(1);
            while (loop.step()) {}
            assertEquals(run(ActivationType.F32, 1000, 0).get(1L), loop.said.get(1L));
        }
    }
}
