package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.StageBatch;
import shoal.bridge.make.FileType;
import shoal.bridge.make.RandomSource;
import shoal.bridge.make.Recipe;
import shoal.bridge.model.Batch;
import shoal.bridge.model.ModelConfig;
import shoal.bridge.model.Stage;
import shoal.bridge.model.StageSettings;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.TensorInfo;

/**
 * Bounds what a stage asks of a device by what llama.cpp v0.9.0 asks. For a prompt of 1,024 tokens that is two passes and two graphs in a
 * scheduler that it has already. It sends the embeddings and a mask over the sequence's own cells, and fetches one row of logits.
 */
@Tag("deep")
@Tag("ggml")
public class DeviceWorkTest {
    private static final int PROMPT = 1_024;
    private static final int SYSTEM_PROMPT = 512;

    /** A tiny model with a long context, and the calls that reach its device. */
    private static final class Rig implements AutoCloseable {
        final Map<Fn, Integer> calls = new EnumMap<>(Fn.class);
        final Recipe recipe;
        final RandomSource model;
        final GgmlKernels kernels;
        final Stage stage;
        long bytesUp;
        long bytesDown;
        long mostCells;
        int wideProducts;

        Rig(GgmlBuilds build, String name, FileType type, CacheType cache, long memoryBytes) {
            Recipe tiny = Recipe.of(name);
            recipe = new Recipe(
                    name,
                    tiny.family(),
                    tiny.layers(),
                    tiny.hidden(),
                    tiny.heads(),
                    tiny.kvHeads(),
                    tiny.headSize(),
                    tiny.feedForward(),
                    tiny.vocabulary(),
                    131_072,
                    tiny.ropeBase(),
                    tiny.experts(),
                    tiny.expertsUsed(),
                    tiny.sharedFeedForward(),
                    tiny.tied());
            model = new RandomSource(recipe, type, 1);
            kernels = build.open(memoryBytes);
            stage = Architectures.open(
                    model,
                    new LayerRange(0, recipe.layers() - 1),
                    new StageSettings(kernels, ModelConfig.MAX_CONTEXT, cache));
        }

        Rig(String name) {
            this(GgmlBuilds.TWIN, name, FileType.F16, CacheType.F16, Long.MAX_VALUE);
        }

        /** Counts anew from here on. */
        void watch() {
            calls.clear();
            bytesUp = bytesDown = mostCells = wideProducts = 0;
            kernels.call((device, _) -> device.ggml.observer = this::hear);
        }

        private void hear(Fn function, Object[] arguments) {
            calls.merge(function, 1, Integer::sum);
            switch (function) {
                case BACKEND_TENSOR_SET -> bytesUp += (long) arguments[3];
                case BACKEND_TENSOR_GET -> bytesDown += (long) arguments[3];
                case FLASH_ATTN_EXT -> mostCells = Math.max(mostCells, ((Tensor) arguments[2]).size(1));
                case PREC_SET_ACC -> wideProducts += ((Tensor) arguments[0]).isMadeBy(Fn.FLASH_ATTN_EXT) ? 0 : 1;
                default -> {}
            }
        }

        int count(Fn function) {
            return calls.getOrDefault(function, 0);
        }

        float[] read(SequenceMemory sequence, int tokens) {
            float[] logits = new float[stage.outputWidth()];
            int[] ids = new SplittableRandom(sequence.length())
                    .ints(tokens, 0, recipe.vocabulary())
                    .toArray();
            stage.run(
                    Batch.ofTokens(sequence, sequence.length(), ids, Batch.Wanted.LAST), MemorySegment.ofArray(logits));
            return logits;
        }

        /** Takes the pages of so many tokens without computing them. */
        SequenceMemory skip(SequenceMemory sequence, int tokens) {
            ((GgmlSequence) sequence).beginWrite(new StageBatch.Slice(sequence, sequence.length(), tokens));
            ((GgmlSequence) sequence).endWrite();
            return sequence;
        }

        @Override
        public void close() {
            kernels.call((device, _) -> device.ggml.observer = null);
            stage.close();
            kernels.close();
            model.close();
        }
    }

    /** @param others conversations of 7,000 tokens with the same system prompt */
    @ParameterizedTest
    @CsvSource({
        "qwen3-tiny, 0, 0", "qwen3-tiny, 49000, 0", "qwen3-tiny, 0, 8",
        "qwen3moe-tiny, 0, 0", "qwen3moe-tiny, 32000, 0", "qwen3moe-tiny, 0, 8",
        "qwen35-tiny, 0, 0", "qwen35-tiny, 32000, 0", "qwen35-tiny, 0, 8"
    })
    void aPromptAndItsAnswerCostWhatTheyCostLlamaCpp(String name, int depth, int others) {
        boolean overflows = name.contains("moe");
        try (var rig = new Rig(GgmlBuilds.TWIN, name, FileType.F16, CacheType.F16, overflows ? 1 : Long.MAX_VALUE)) {
            assertEquals(overflows, rig.stage.placement().startsWith("the experts of"));
            SequenceMemory system = rig.stage.openSequence();
            rig.read(system, SYSTEM_PROMPT);
            system.snapshot();
            IntStream.range(0, others).forEach(_ -> rig.skip(system.fork(SYSTEM_PROMPT), 7_000));
            SequenceMemory sequence = rig.skip(system.fork(SYSTEM_PROMPT), Math.max(16, depth));
            rig.read(sequence, 1);
            long ownCells = sequence.length() + PROMPT + 2 * Pass.CELL_STEP;
            long logitBytes = (long) Float.BYTES * rig.stage.outputWidth();

            rig.watch();
            rig.read(sequence, PROMPT);
            int moves = others == 0 ? 0 : 1;
            assertEquals(2 + moves, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE));
            assertEquals(2 + moves, rig.count(Fn.BACKEND_SCHED_ALLOC_GRAPH));
            assertEquals(moves, rig.count(Fn.BACKEND_SCHED_NEW));
            assertTrue(rig.mostCells <= ownCells, rig.mostCells + " cells");
            // A family that can see also gets a row for pictures, so that text and pictures share one pass.
            long rowBytes =
                    Float.BYTES * (rig.recipe.hidden() + rig.stage.pictureWidth()) + 64 + Short.BYTES * ownCells;
            assertTrue(rig.bytesUp <= PROMPT * rowBytes, rig.bytesUp + " bytes");
            assertEquals(logitBytes, rig.bytesDown);

            rig.read(sequence, 1);
            rig.watch();
            IntStream.range(0, 64).forEach(_ -> rig.read(sequence, 1));
            assertEquals(64 + 4 * moves, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE));
            assertTrue(
                    rig.count(Fn.BACKEND_SCHED_ALLOC_GRAPH) <= 1 + 4 * moves && rig.count(Fn.BACKEND_SCHED_NEW) <= 1);
            assertTrue(rig.mostCells <= ownCells, rig.mostCells + " cells");
            assertEquals(64 * logitBytes, rig.bytesDown);
            rig.kernels.requireNoFailure();
        }
    }

    @Test
    void aGrowingCacheStaysOnTheDevice() {
        try (var rig = new Rig("qwen35-tiny");
                SequenceMemory sequence = rig.stage.openSequence()) {
            rig.watch();
            IntStream.range(0, 8).forEach(_ -> rig.read(sequence, 500));
            rig.read(sequence.fork(sequence.length()), 1); // It copies a page that is partly filled.
            assertEquals(9L * Float.BYTES * rig.stage.outputWidth(), rig.bytesDown);
            assertTrue(
                    rig.count(Fn.BACKEND_TENSOR_COPY) > 0 && rig.count(Fn.BACKEND_SCHED_NEW) == 1, rig.calls::toString);
        }
    }

    /** llama.cpp asks for wide sums behind GLM's attention and its dense and shared experts. */
    @ParameterizedTest
    @ValueSource(strings = {"qwen3-tiny", "qwen35-tiny", "glm4moe-tiny"})
    void onlyAFamilyThatOverflowsGetsWideSums(String name) {
        try (var rig = new Rig(name)) {
            rig.watch();
            rig.read(rig.stage.openSequence(), 40);
            List<String> wide = rig.model.header().tensors().stream()
                    .filter(tensor ->
                            tensor.name().matches("blk\\.\\d+\\.(attn_output|ffn_down|ffn_down_shexp)\\.weight"))
                    .filter(tensor -> name.startsWith("glm"))
                    .map(TensorInfo::name)
                    .toList();
            assertEquals(wide.size(), rig.wideProducts, wide::toString);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"qwen3-tiny", "gpt-oss-tiny", "deepseek4-tiny"})
    void aLongLaunchIsCutOnlyInItsAttention(String name) {
        try (var rig = new Rig(name)) {
            rig.watch();
            float[] whole = rig.read(rig.stage.openSequence(), 100);
            int nodes = rig.count(Fn.FLASH_ATTN_EXT);
            rig.kernels.call((device, _) ->
                    device.launchFlops = 40.0 * 4 * rig.recipe.heads() * rig.recipe.headSize() * Pass.CELL_STEP);
            rig.read(rig.stage.openSequence(), 40); // The first graph makes way.
            rig.watch();
            assertClose(whole, rig.read(rig.stage.openSequence(), 100));
            assertEquals(1, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE));
            assertTrue(rig.count(Fn.FLASH_ATTN_EXT) >= 2 * nodes, rig.calls::toString);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "TWIN, qwen3-tiny, F16",
        "TWIN, llama-tiny, Q8_0",
        "TWIN, gemma3-tiny, F32",
        "TWIN, qwen35-tiny, F16",
        "TWIN, deepseek2-tiny, F16",
        "TWIN, deepseek4-tiny, F16",
        "OLDEST, qwen3-tiny, F16"
    })
    void pagesKeepTheirValuesWhenTheyMove(GgmlBuilds build, String name, CacheType cache) {
        takeTurns(build, name, cache, 40);
    }

    /** Two conversations take turns on both sides of a third, and give what each gives alone. @param step the tokens of a batch */
    public static void takeTurns(GgmlBuilds build, String name, CacheType cache, int step) {
        try (var rig = new Rig(build, name, FileType.F32, cache, Long.MAX_VALUE)) {
            List<float[]> alone = new ArrayList<>();
            int steps = 2 * PageLayout.IDLE_BATCHES;
            try (SequenceMemory sequence = rig.stage.openSequence()) {
                IntStream.range(0, 2 * steps).forEach(i -> alone.add(rig.read(sequence, i % steps < 2 ? step : 1)));
            }
            SequenceMemory first = rig.stage.openSequence();
            SequenceMemory second = rig.stage.openSequence();
            rig.watch();
            for (int turn = 0; turn < 4; turn++) {
                for (int i = turn / 2 * steps; i < turn / 2 * steps + steps; i++) {
                    assertClose(alone.get(i), rig.read(turn % 2 == 0 ? first : second, i % steps < 2 ? step : 1));
                }
                rig.skip(rig.stage.openSequence(), 2_000);
            }
            assertTrue(rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE) > 4 * steps, "no page has moved");
            rig.kernels.requireNoFailure();
        }
    }

    /** The cache's tensors stay within lavapipe's 128 MiB, and go to the host if a caller takes more positions all the same. */
    public static void outgrowLargestTensor() {
        try (var rig = new Rig(GgmlBuilds.VULKAN, "qwen3-tiny", FileType.F32, CacheType.F16, Long.MAX_VALUE)) {
            float[] alone = rig.read(rig.stage.openSequence(), 1);
            long fitting = (128 << 20) / (Short.BYTES * rig.recipe.kvHeads() * rig.recipe.headSize());
            long most = rig.stage.compiled().mostPositions();
            assertTrue(most > fitting / 2 && most < fitting, most + " of " + fitting);
            for (long taken = 0; taken < fitting; taken += 100_000) {
                rig.skip(rig.stage.openSequence(), 100_000);
            }
            assertClose(alone, rig.read(rig.stage.openSequence(), 1));
            rig.kernels.requireNoFailure();
        }
    }

    private static void assertClose(float[] expected, float[] found) {
        double largest = IntStream.range(0, expected.length)
                .mapToDouble(i -> Math.abs(expected[i]))
                .max()
                .orElseThrow();
        assertArrayEquals(expected, found, (float) (1e-2 * largest));
    }
}
