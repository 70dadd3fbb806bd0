package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.device.Devices;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.codec.SharedData;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.wire.Sampling;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.generate.MtpDrafter;
import shoal.engine.generate.MtpModels;
import shoal.engine.model.Batch;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import shoal.engine.sampling.Sampler;
import tools.jackson.databind.JsonNode;

/** Gemma 4's draft file guesses what it guesses in llama.cpp, wherever the model is cut, and changes no answer. */
class GemmaAssistantTest {
    private static final int LAYERS = 6;
    private static final JsonNode RECORDED = References.recorded(References.ASSISTANT);
    private static final Sampler GREEDY = Sampler.of(Sampling.GREEDY);

    private final Kernels cpu = EmbeddingChain.kernels("cpu");

    @AfterEach
    void close() {
        cpu.close();
    }

    private static Path draftFile() throws Exception {
        return Path.of(
                References.class.getResource("/families/gemma4-assistant.gguf").toURI());
    }

    private static EditedModel model(String recipe) throws Exception {
        return new EditedModel(References.made(recipe), draftFile());
    }

    private static int[] text(int length) {
        return IntStream.range(0, length).map(i -> i * 37 % 251 + 5).toArray();
    }

    /** Shows the block a text in two batches. It sees nothing of the tokens before {@code unseen}. */
    private static float[] logitsOfThirdGuess(
            Chain chain, int[] tokens, int unseen, int following, int @Nullable [] guesses) {
        MtpDrafter block = Objects.requireNonNull(MtpDrafter.of(chain.last()));
        List<SequenceMemory> sequence = chain.open();
        try (MtpDrafter.Text text = block.open()) {
            int[] ends = {0, unseen, tokens.length - 5, tokens.length};
            for (int i = unseen > 0 ? 0 : 1; i < 3; i++) {
                chain.run(
                        i == 2 ? Batch.Wanted.LAST : Batch.Wanted.NONE,
                        block::observing,
                        new Chain.Part(sequence, ends[i], Arrays.copyOfRange(tokens, ends[i], ends[i + 1])));
                if (i > 0) {
                    text.follow(ends[i], ends[i + 1] - ends[i], 0);
                }
            }
            int[] guessed = text.guess(tokens.length, following, 3, GREEDY);
            if (guesses != null) {
                assertArrayEquals(guesses, guessed);
            }
            return MtpModels.lastLogits(block, chain.last().outputWidth());
        }
    }

    private static void assertAsRecorded(Kernels kernels, double tolerance, int... cuts) throws Exception {
        try (var chain = new Chain(model("gemma4-moe-tiny").source(), StageSettings.of(kernels), cuts)) {
            assertEquals(List.of(), chain.last().passedOver());
            Chain.assertClose(
                    RECORDED.get("logits"),
                    logitsOfThirdGuess(
                            chain,
                            text(RECORDED.get("tokens").asInt()),
                            0,
                            RECORDED.get("following").asInt(),
                            SharedData.ints(RECORDED.get("guesses"))),
                    tolerance);
        }
    }

    @Test
    void guessesAsLlamaCppBeyondTheWindow() throws Exception {
        assertAsRecorded(cpu, 1e-4, LAYERS - 1);
    }

    @Tag("deep")
    @Tag("ggml")
    @Test
    void soDoesGgml() throws Exception {
        try (Kernels ggml = GgmlBuilds.NEWEST.open(Long.MAX_VALUE)) {
            assertAsRecorded(ggml, 6e-3);
        }
    }

    /** In the smaller model, the last layers share the keys and values that the block reads, and skip a prompt's tokens. */
    @ParameterizedTest
    @ValueSource(strings = {"gemma4-tiny", "gemma4-moe-tiny"})
    void everyCutGivesTheSameBits(String recipe) throws Exception {
        TensorSource source = model(recipe).source();
        float[] whole;
        try (var chain = new Chain(source, StageSettings.of(cpu))) {
            whole = logitsOfThirdGuess(chain, text(50), 0, 7, null);
        }
        for (int cut = 1; cut < LAYERS; cut++) {
            try (var chain = new Chain(source, StageSettings.of(cpu), cut)) {
                assertArrayEquals(whole, logitsOfThirdGuess(chain, text(50), 0, 7, null), "cut " + cut);
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"gemma4-tiny", "gemma4-moe-tiny"})
    @Tag("deep")
    @Tag("opencl-models")
    void aDeviceGuessesAsTheCpu(String recipe) throws Exception {
        TensorSource source = model(recipe).source();
        try (Kernels device = Devices.open();
                var onCpu = new Chain(source, StageSettings.of(cpu));
                var chain = new Chain(source, StageSettings.of(device))) {
            assertArrayEquals(
                    logitsOfThirdGuess(onCpu, text(50), 0, 7, null),
                    logitsOfThirdGuess(chain, text(50), 0, 7, null),
                    1e-3f);
        }
    }

    /** A stage that has taken over a cache has shown the block only the text's end. Layers with a window do not notice. */
    @Test
    void positionsStayRightAfterAGap() throws Exception {
        EditedModel model = model("gemma4-tiny");
        model.set("attention.sliding_window", 8);
        model.put("blk.6.draft.blk.1.post_attention_norm.weight", new float[32], 32);
        try (var chain = new Chain(model.source(), StageSettings.of(cpu))) {
            assertArrayEquals(
                    logitsOfThirdGuess(chain, text(50), 0, 7, null),
                    logitsOfThirdGuess(chain, text(50), 21, 7, null),
                    1e-4f);
        }
    }

    @Test
    void answersStayTheSame() throws Exception {
        // With only two tokens to choose from, about half of all guesses are right.
        var request = GenerationRequest.of(
                text(40),
                40,
                new Sampling(5, 2, 1, 0, 1)
                        .withLogitBias(List.of(new Sampling.Bias(65, 100), new Sampling.Bias(66, 100))));
        try (ModelFile alone = ModelFile.open(References.made("gemma4-tiny"));
                var plain = LocalGenerator.open(alone, StageSettings.of(cpu));
                var drafting = LocalGenerator.open(model("gemma4-tiny").source(), StageSettings.of(cpu))) {
            assertEquals(
                    plain.generate(request, _ -> {}).tokens(),
                    drafting.generate(request, _ -> {}).tokens());
        }
    }

    @Test
    void aDraftFileForAnotherModelOrAloneIsRefused() throws Exception {
        EditedModel model = model("gemma4-tiny");
        model.keys.put("gemma4-assistant.embedding_length_out", new MetadataValue.UInt32(1536));
        String other = assertThrows(
                        MalformedException.class,
                        () -> Architectures.layout(model.source().header()))
                .getMessage();
        assertTrue(other.contains("expects hidden size 1536, and this model has 256"), other);
        try (ModelFile file = ModelFile.open(draftFile())) {
            String alone = assertThrows(MalformedException.class, () -> Architectures.of(file.header()))
                    .getMessage();
            assertTrue(alone.contains("only drafts for a Gemma 4 model"), alone);
        }
    }
}
