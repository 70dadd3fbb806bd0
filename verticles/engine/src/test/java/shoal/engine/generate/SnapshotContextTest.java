package shoal.engine.generate;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.SharedData;
import shoal.codec.wire.Sampling;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.sampling.Sampler;
import tools.jackson.databind.JsonNode;

/** Drafts, changed prompts and context shifts with memory that cannot be cut, and the guesses of a draft block. */
class SnapshotContextTest {
    private static final Drafter NO_DRAFTS = (_, _) -> new int[0];

    /** With only two tokens to choose from, about half of all guesses are right. */
    private static final Sampling TWO_TOKENS =
            new Sampling(5, 2, 1, 0, 1).withLogitBias(List.of(new Sampling.Bias(65, 100), new Sampling.Bias(66, 100)));

    private final Kernels kernels =
            KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1)).kernels();

    @AfterEach
    void close() {
        kernels.close();
    }

    private static ModelFile open(String name) throws IOException {
        return ModelFile.open(SharedData.file("testdata/arch-2026/" + name + ".gguf"));
    }

    private static int[] tokens(long seed, int count) {
        return new Random(seed).ints(count, 10, 250).toArray();
    }

    /** Compares with a run without drafts in a fresh context, the log probabilities included. */
    private static Generation assertUnchanged(
            LocalGenerator model, LocalGenerator.Context context, GenerationRequest request) {
        var expected = new ArrayList<LocalGenerator.Token>();
        var actual = new ArrayList<LocalGenerator.Token>();
        model.generate(request.withDrafter(NO_DRAFTS), expected::add);
        Generation generation = model.generate(request, context, actual::add);
        assertEquals(expected, actual);
        return generation;
    }

    @ParameterizedTest
    @CsvSource({
        "qwen35-nextn, false, 12",
        "qwen35-nextn, false, 2",
        "glm4moe, false, 12",
        "gemma4-e2b, true, 12",
        "lfm2, true, 2"
    })
    void aRejectedDraftChangesNothingAndReplaysNothing(String name, boolean lookup, int snapshots) throws IOException {
        try (ModelFile file = open(name);
                var model = LocalGenerator.open(file, new StageSettings(kernels, 64), 2, 16);
                var context = model.openContext()) {
            model.timeBy(() -> 0);
            model.limitSnapshots(snapshots);
            var request =
                    GenerationRequest.of(tokens(1, 20), 40, TWO_TOKENS).withDrafter(lookup ? new PromptLookup() : null);
            Generation said = assertUnchanged(model, context, request);
            assertTrue(said.accepted() > 0 && said.accepted() < said.drafted(), said::toString);
            assertEquals(59 + said.drafted() - said.accepted(), context.computedPositions());

            assertUnchanged(
                    model,
                    context,
                    GenerationRequest.of(tokens(1, 50), 60, TWO_TOKENS)
                            .withDrafter(request.drafter())
                            .withContextShift(true));
        }
    }

    @Test
    void aRecurrentDraftModelTakesItsGuessesBack() throws IOException {
        try (ModelFile large = open("qwen35");
                ModelFile small = open("qwen35moe");
                var model = LocalGenerator.open(large, StageSettings.of(kernels));
                var draft = LocalGenerator.open(small, StageSettings.of(kernels));
                var drafter = new ModelDrafter(draft, model.tokenizer(), Sampling.GREEDY);
                var context = model.openContext();
                var guessing = draft.openContext()) {
            model.timeBy(() -> 0);
            Generation said = assertUnchanged(
                    model,
                    context,
                    GenerationRequest.of(tokens(2, 20), 30, Sampling.GREEDY).withDrafter(drafter));
            assertTrue(said.accepted() < said.drafted(), said::toString);

            for (int count = 21; count <= 24; count++) {
                guessing.logitsBehind(tokens(2, count), 21);
            }
            int[] corrected = tokens(2, 23);
            corrected[22]++;
            assertArrayEquals(draft.logits(corrected), guessing.logitsBehind(corrected, 23));
            assertEquals(25, guessing.computedPositions());
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"qwen35", "gemma4-dense"})
    void aLaterTurnReadsOnlyWhatFollowsItsSnapshot(String name) throws IOException {
        try (ModelFile file = open(name);
                var model = LocalGenerator.open(file, StageSettings.of(kernels));
                var context = model.openContext()) {
            // The second turn differs in the template's last tokens, the third right after the system prompt.
            for (int[] turn : new int[][] {{200, 197, 0}, {230, 227, 192}, {60, 37, 32}}) {
                int[] prompt = tokens(3, turn[0]);
                prompt[35] = model.tokenizer().endOfGeneration().iterator().next();
                prompt[turn[1]]++;
                long before = context.computedPositions();
                assertUnchanged(model, context, GenerationRequest.of(prompt, 20, TWO_TOKENS));
                assertEquals(prompt.length + 19 - turn[2], context.computedPositions() - before);
            }
        }
    }

    /** Each part of the prompt is followed by two tokens that are taken back, and the guesses come from a fork. */
    @ParameterizedTest
    @ValueSource(strings = {"qwen35-nextn", "deepseek2-glm", "glm4moe"})
    void theBlockGivesTheLogitsOfLlamaCpp(String name) throws IOException {
        JsonNode reference = SharedData.json("testdata/arch-2026/references.json")
                .path("models")
                .valueStream()
                .filter(model -> model.path("name").asString().equals(name))
                .findFirst()
                .orElseThrow()
                .at("/prompts/1");
        int[] prompt = SharedData.ints(reference.path("prompt_tokens"));
        JsonNode draft = reference.findValue("draft");
        try (ModelFile file = open(name);
                Stage stage = Architectures.open(
                        file, Architectures.config(file.header()).allLayers(), StageSettings.of(kernels));
                SequenceMemory memory = stage.openSequence()) {
            MtpDrafter block = MtpDrafter.of(stage);
            Sampler greedy = MtpDrafter.samplerLike(Sampling.GREEDY);
            try (MtpDrafter.Text text = block.open()) {
                for (int from = 0; from < prompt.length; from += 5) {
                    int end = Math.min(prompt.length, from + 5);
                    int[] ids = Arrays.copyOf(Arrays.copyOfRange(prompt, from, end), end - from + 2);
                    var slice = Snapshots.taking(
                            new Batch.Slice(memory, from, ids.length, Batch.Wanted.NONE), List.of(end));
                    stage.run(
                            block.observing(new Batch(List.of(slice), new Batch.Input.Tokens(ids))),
                            MemorySegment.NULL);
                    text.follow(from, ids.length, 0);
                    text.guess(end, 1, from == 0 ? 3 : 0, greedy);
                }
                try (MtpDrafter.Text fork = text.fork(prompt.length)) {
                    fork.guess(prompt.length, draft.path("following").asInt(), 1, greedy);
                }
            }
            for (int token = 0; token < stage.outputWidth(); token++) {
                assertEquals(draft.path("logits").get(token).asDouble(), block.lastLogit(token), 1e-3);
            }
        }
    }
}
