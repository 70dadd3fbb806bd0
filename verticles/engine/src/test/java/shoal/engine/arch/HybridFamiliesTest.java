package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.TestInstance;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.SplitKernels;
import shoal.bridge.kernel.cuda.CudaStandIn;
import shoal.bridge.kernel.device.Devices;
import shoal.codec.SharedData;
import shoal.codec.text.Tokenizer;
import shoal.codec.text.Tokenizers;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageMemory;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;

/** The tiny models of recent families give llama.cpp's logits, and the same bits however layers and texts are cut. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class HybridFamiliesTest {
    private static final double TOLERANCE = 1e-4;
    private static final Batch.Wanted LAST = Batch.Wanted.LAST;

    private final Kernels cpu = cpu(KernelSettings.defaults());
    private @Nullable Kernels device;

    private static Kernels cpu(KernelSettings settings) {
        return KernelChoice.of(settings).provider().open(settings);
    }

    private Kernels device() {
        if (device == null) {
            device = Devices.open();
        }
        return device;
    }

    @AfterAll
    void close() {
        cpu.close();
        if (device != null) {
            device.close();
        }
    }

    /** Checks the named models, or all. */
    private static Stream<DynamicTest> each(References.Check check, String... names) {
        return Stream.of(References.RECORDED, "arch-2026")
                .flatMap(folder ->
                        References.each(folder, names.length == 0 ? ".*" : String.join("|", names), "", check));
    }

    private static JsonNode longPrompt(JsonNode model) {
        return model.get("prompts").get(1);
    }

    private static int[] tokens(JsonNode prompt) {
        return SharedData.ints(prompt.get("prompt_tokens"));
    }

    private static int[] everyCut(ModelFile file) {
        return IntStream.range(1, Architectures.config(file.header()).layers()).toArray();
    }

    @TestFactory
    Stream<DynamicTest> giveTheReferenceTokensAndLogits() {
        return each((file, model) -> {
            Tokenizer tokenizer = Tokenizers.of(file.header());
            assertEquals(SharedData.list(model.get("eog")), List.copyOf(tokenizer.endOfGeneration()));
            try (var chain = new Chain(file, StageSettings.of(cpu))) {
                assertEquals(List.of(), chain.last().passedOver());
                for (JsonNode prompt : model.get("prompts")) {
                    assertArrayEquals(
                            tokens(prompt),
                            tokenizer.encode(prompt.get("prompt").asString(), true, true));
                    compare(chain, prompt, Integer.MAX_VALUE);
                }
            }
        });
    }

    private static void compare(Chain chain, JsonNode prompt, int steps) {
        JsonNode exact = prompt.get("exact");
        List<SequenceMemory> sequence = chain.open();
        float[] all = chain.run(Batch.Wanted.ALL, new Chain.Part(sequence, 0, tokens(prompt)));
        int width = chain.last().outputWidth();
        int position = 0;
        for (JsonNode best : exact.get("argmax_per_position")) {
            double logit = best.get(1).asDouble();
            assertEquals(
                    logit, all[position * width + best.get(0).asInt()], TOLERANCE * logit, "position " + position++);
        }
        float[] logits = Arrays.copyOfRange(all, all.length - width, all.length);
        Chain.assertClose(exact.get("logits"), logits, TOLERANCE);
        for (int step = 0; step < Math.min(steps, exact.get("greedy").size()); step++) {
            int token = exact.get("greedy").get(step).asInt();
            assertEquals(
                    exact.get("best_logits").get(step).asDouble(),
                    logits[token],
                    TOLERANCE * Math.abs(logits[token]),
                    "step " + step);
            logits = chain.run(LAST, new Chain.Part(sequence, position++, new int[] {token}));
        }
    }

    @TestFactory
    @Tag("deep")
    @Tag("families")
    Stream<DynamicTest> allCpuKernelsAndAllCutsGiveTheSameBits() {
        return each((file, model) -> {
            int[] tokens = Arrays.copyOf(tokens(longPrompt(model)), 35);
            float[] whole = logits(file, cpu, tokens);
            for (String name : List.of("scalar", "vector")) {
                try (Kernels other = cpu(new KernelSettings(name, 1))) {
                    assertArrayEquals(whole, logits(file, other, tokens), name);
                }
            }
            for (int cut : everyCut(file)) {
                assertArrayEquals(whole, logits(file, cpu, tokens, cut), "cut " + cut);
            }
            assertArrayEquals(whole, logits(file, cpu, tokens, everyCut(file)));
        });
    }

    /** With the cache type of the shipped profiles. */
    private static float[] logits(ModelFile file, Kernels kernels, int[] tokens, int... cuts) {
        try (var chain = new Chain(file, new StageSettings(kernels, 512, CacheType.F16), cuts)) {
            return chain.logits(tokens);
        }
    }

    @TestFactory
    Stream<DynamicTest> aCacheOfHalvesStaysNearTheReference() {
        return each((file, model) -> Chain.assertClose(
                longPrompt(model).get("exact").get("logits"), logits(file, cpu, tokens(longPrompt(model))), 6e-3));
    }

    @TestFactory
    @Tag("deep")
    @Tag("opencl-families")
    Stream<DynamicTest> aDeviceGivesTheReferenceWithOneLayerInEachStage() {
        return each((file, model) -> {
            try (var chain = new Chain(file, StageSettings.of(device()), everyCut(file))) {
                // Only deepseek4 has blocks that the shorter prompt does not fill.
                compare(
                        chain,
                        References.prompt(model, file.header().architecture().equals("deepseek4") ? 2 : 3),
                        4);
            }
        });
    }

    @TestFactory
    @Tag("deep")
    @Tag("cuda")
    Stream<DynamicTest> theStandInForCudaGivesTheReference() {
        return each(
                (file, model) -> {
                    try (Kernels cuda = CudaStandIn.open();
                            var chain = new Chain(file, StageSettings.of(cuda))) {
                        compare(chain, model.get("prompts").get(0), 3);
                    }
                },
                "gemma4-moe",
                "deepseek2",
                "deepseek4",
                "qwen4exp",
                "glm5-next");
    }

    @TestFactory
    @Tag("deep")
    @Tag("opencl-families")
    Stream<DynamicTest> aDeviceGivesAllReferences() {
        return each((file, model) -> {
            try (var chain = new Chain(file, StageSettings.of(device()))) {
                model.get("prompts").forEach(prompt -> compare(chain, prompt, Integer.MAX_VALUE));
            }
            Chain.assertClose(
                    longPrompt(model).get("exact").get("logits"),
                    logits(file, device(), tokens(longPrompt(model)), everyCut(file)),
                    6e-3);
        });
    }

    @TestFactory
    @Tag("deep")
    @Tag("families")
    Stream<DynamicTest> goBackToSnapshots() {
        return each((file, model) -> {
            goBack(file, cpu, tokens(longPrompt(model)));
            goBack(file, cpu, Arrays.copyOf(tokens(longPrompt(model)), 60), everyCut(file));
        });
    }

    @TestFactory
    @Tag("deep")
    @Tag("opencl-families")
    Stream<DynamicTest> goBackToSnapshotsOnADeviceThatSharesTheStage() {
        return each(
                (file, model) -> goBack(
                        file,
                        new SplitKernels(List.of(new SplitKernels.Share(device(), 3), new SplitKernels.Share(cpu, 0))),
                        Arrays.copyOf(tokens(longPrompt(model)), 60)),
                "gemma4-e2b",
                "deepseek4",
                "qwen4exp",
                "nemotron_h",
                "glm-dsa");
    }

    /** Each step has wrong guesses at its end. In the middle, a fork and a copy join the sequence in its batches. */
    private static void goBack(ModelFile file, Kernels kernels, int[] tokens, int... cuts) {
        var random = new Random(tokens.length);
        int shared = 32;
        try (var chain = new Chain(file, new StageSettings(kernels, 512, CacheType.F16), cuts)) {
            float[] expected = chain.logits(tokens);
            List<SequenceMemory> sequence = chain.open();
            int position = shared + 3;
            chain.run(
                    Batch.Wanted.NONE, new Chain.Part(sequence, 0, Arrays.copyOf(tokens, position), shared, position));
            while (position < tokens.length - 10) {
                int right = 1 + random.nextInt(9);
                int[] guessed = Arrays.copyOf(
                        Arrays.copyOfRange(tokens, position, position + right), right + random.nextInt(4));
                chain.run(LAST, new Chain.Part(sequence, position, guessed, position + right));
                for (SequenceMemory memory : sequence) {
                    memory.dropSnapshot(position);
                }
                position += right;
            }
            int[] rest = Arrays.copyOfRange(tokens, shared, tokens.length);
            float[] all = chain.run(
                    LAST,
                    new Chain.Part(chain.fork(sequence, shared), shared, rest),
                    new Chain.Part(sequence, position, Arrays.copyOfRange(tokens, position, tokens.length)),
                    new Chain.Part(copy(sequence, chain.open(), shared), shared, rest));
            for (int at = 0; at < all.length; at += expected.length) {
                assertArrayEquals(
                        expected, Arrays.copyOfRange(all, at, at + expected.length), "slice " + at / expected.length);
            }
        }
    }

    static List<SequenceMemory> copy(List<SequenceMemory> from, List<SequenceMemory> to, int length) {
        try (Arena arena = Arena.ofConfined()) {
            for (int i = 0; i < from.size(); i++) {
                CacheShape shape = from.get(i).shape();
                var pages = KeyValuePages.allocate(shape, length, arena);
                MemorySegment snapshot = arena.allocate(shape.snapshotBytes());
                from.get(i).copyTo(pages);
                from.get(i).copySnapshotTo(length, snapshot);
                to.get(i).copyFrom(KeyValuePages.read(pages.sealed(), shape, length));
                assertEquals(shape.needsSnapshots() ? 0 : length, to.get(i).resumePoint(length));
                to.get(i).copySnapshotFrom(snapshot);
            }
        }
        return to;
    }

    @TestFactory
    Stream<DynamicTest> takeTheMemoryThatTheLayoutTellsAndRefuseOtherPositions() {
        return each(
                (file, _) -> {
                    try (var chain = new Chain(file, StageSettings.of(cpu))) {
                        List<SequenceMemory> sequence = chain.open();
                        chain.run(LAST, new Chain.Part(sequence, 0, new int[320], 100));
                        SequenceMemory held = sequence.getFirst();
                        StageMemory told = chain.last().memory();
                        assertEquals(100, held.resumePoint(319));
                        assertThrows(IllegalArgumentException.class, () -> held.fork(319));
                        assertThrows(
                                IllegalArgumentException.class,
                                () -> chain.run(LAST, new Chain.Part(sequence, 319, new int[1])));
                        assertTrue(held.sizeBytes() <= 320 * told.cacheBytesPerToken() + 2 * told.snapshotBytes());
                        held.dropSnapshot(100);
                        assertTrue(held.sizeBytes() <= 320 * told.cacheBytesPerToken() + told.snapshotBytes());
                    }
                },
                "qwen35",
                "gemma4-e2b",
                "deepseek4",
                "lfm2");
    }

    @TestFactory
    Stream<DynamicTest> batchesMayWaitForLaterLayers() {
        return each((file, model) -> {
            int[] tokens = Arrays.copyOf(tokens(longPrompt(model)), 60);
            try (var chain = new Chain(file, StageSettings.of(cpu))) {
                Stage stage = chain.last();
                SequenceMemory sequence = chain.open().getFirst();
                float[] out = new float[stage.outputWidth()];
                List<Stage.Waiting> waiting = new ArrayList<>();
                for (int at = 0; at < tokens.length; at += 20) {
                    sequence.snapshot();
                    waiting.add(stage.begin(
                            Batch.ofTokens(sequence, at, Arrays.copyOfRange(tokens, at, at + 20), LAST),
                            MemorySegment.ofArray(out),
                            1));
                    sequence.dropSnapshot(at);
                }
                IntStream.rangeClosed(2, stage.range().count())
                        .forEach(layers -> waiting.forEach(batch -> batch.goOn(layers)));
                assertArrayEquals(chain.logits(tokens), out);
            }
        });
    }

    @TestFactory
    Stream<DynamicTest> draftBlocksGiveTheReferenceLogits() {
        return each((file, model) -> compareDrafts(file, cpu, model, TOLERANCE));
    }

    @TestFactory
    @Tag("deep")
    @Tag("opencl-families")
    Stream<DynamicTest> draftBlocksDoSoOnADevice() {
        return each((file, model) -> compareDrafts(file, device(), model, TOLERANCE));
    }

    static void compareDrafts(ModelFile file, Kernels kernels, JsonNode model, double tolerance) {
        List<JsonNode> prompts = model.get("prompts")
                .valueStream()
                .filter(each -> each.has("draft"))
                .toList();
        assertEquals(Architectures.layout(file.header()).hasDraftBlock(), !prompts.isEmpty());
        prompts.forEach(prompt -> compareDraft(file, kernels, prompt, tolerance));
    }

    private static void compareDraft(ModelFile file, Kernels kernels, JsonNode prompt, double tolerance) {
        int[] tokens = tokens(prompt);
        try (var chain = new Chain(file, StageSettings.of(kernels))) {
            Stage draft = Objects.requireNonNull(chain.last().draftBlock());
            int width = draft.inputWidth();
            float[] rows = new float[(tokens.length + 1) * width];
            Chain.run(
                    chain.last(),
                    Batch.ofTokens(chain.open().getFirst(), 0, tokens, LAST)
                            .withFinalStates(MemorySegment.ofArray(rows).asSlice((long) width * Float.BYTES)));
            for (int id = width - 1; id < rows.length; id += width) {
                rows[id] = id + width < rows.length
                        ? rows[id + width]
                        : prompt.get("draft").get("following").asInt();
            }
            try (SequenceMemory sequence = draft.openSequence()) {
                Chain.assertClose(
                        prompt.get("draft").get("logits"),
                        Chain.run(
                                draft,
                                Batch.ofActivations(sequence, 0, tokens.length + 1, MemorySegment.ofArray(rows), LAST)),
                        tolerance);
            }
        }
    }
}
