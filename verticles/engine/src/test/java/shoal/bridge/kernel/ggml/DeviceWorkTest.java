package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.lang.foreign.Arena;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.FileType;
import shoal.engine.model.Stage;
import shoal.engine.prefix.KvPageCopyEndpoints;
import shoal.engine.prefix.SharedStage;

/**
 * Bounds what a stage asks of a device by what llama.cpp v0.9.0 asks. For a prompt of 1,024 tokens that is two passes and two graphs in a
 * scheduler that it has already. It sends the embeddings and a mask over the sequence's own cells, and fetches one row of logits.
 */
@Tag("deep")
@Tag("ggml")
public class DeviceWorkTest {
    private static final int PROMPT = 1_024;
    private static final int SYSTEM_PROMPT = 512;
    private static final int USERS = 32;
    private static final int PICKS = 41;

    /** @param others conversations of 7,000 tokens with the same system prompt */
    @ParameterizedTest
    @CsvSource({
        "qwen3-tiny, 0, 0", "qwen3-tiny, 49000, 0", "qwen3-tiny, 0, 8",
        "qwen3moe-tiny, 0, 0", "qwen3moe-tiny, 32000, 0", "qwen3moe-tiny, 0, 8",
        "qwen35-tiny, 0, 0", "qwen35-tiny, 32000, 0", "qwen35-tiny, 0, 8"
    })
    void aPromptAndItsAnswerCostWhatTheyCostLlamaCpp(String name, int depth, int others) {
        boolean overflows = name.contains("moe");
        try (var rig =
                new WatchedStage(GgmlBuilds.TWIN, name, FileType.F16, CacheType.F16, overflows ? 1 : Long.MAX_VALUE)) {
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
            assertEquals(2, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC));
            assertEquals(2, rig.count(Fn.BACKEND_SCHED_ALLOC_GRAPH));
            assertEquals(0, rig.count(Fn.BACKEND_SCHED_NEW));
            assertTrue(rig.mostCells <= ownCells, rig.mostCells + " cells");
            long rowBytes = Float.BYTES * rig.recipe.hidden() + 64 + Short.BYTES * ownCells;
            assertTrue(rig.bytesUp <= PROMPT * rowBytes, rig.bytesUp + " bytes");
            assertEquals(logitBytes, rig.bytesDown);

            rig.read(sequence, 1);
            rig.read(sequence, 1);
            rig.watch();
            IntStream.range(0, 64).forEach(_ -> rig.read(sequence, 1));
            assertEquals(64, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC));
            assertTrue(rig.count(Fn.BACKEND_SCHED_ALLOC_GRAPH) <= 1 && rig.count(Fn.BACKEND_SCHED_NEW) <= 1);
            assertTrue(rig.mostCells <= ownCells, rig.mostCells + " cells");
            assertEquals(64 * logitBytes, rig.bytesDown);
            rig.kernels.requireNoFailure();
        }
    }

    @Test
    void aPrefixIsSavedBesideTheStepsAndTakesNoneOfTheirTurns() {
        try (var rig = new WatchedStage("qwen35-tiny");
                Arena arena = Arena.ofShared()) {
            SequenceMemory saved = rig.stage.openSequence();
            rig.read(saved, PROMPT);
            var expected = KeyValuePages.allocate(saved.shape(), PROMPT, arena);
            saved.copyTo(expected);
            KvPageCopyEndpoints.Reader reader = KvPageCopyEndpoints.reader(
                    new SharedStage() {
                        @Override
                        public Stage stage() {
                            return rig.stage;
                        }

                        @Override
                        public <T> T inTurn(Supplier<T> work) {
                            return fail("the steps would wait");
                        }
                    },
                    saved);
            // They make the cache grow and its pages move.
            List<SequenceMemory> crowd =
                    Stream.generate(rig.stage::openSequence).limit(USERS).toList();
            var steps = CompletableFuture.runAsync(() -> IntStream.range(0, 64).forEach(_ -> rig.step(crowd, 0, 0)));
            var found = KeyValuePages.allocate(saved.shape(), PROMPT, arena);
            try {
                do {
                    assertDoesNotThrow(() -> reader.read(found));
                    assertEquals(-1, expected.sealed().mismatch(found.sealed()));
                } while (!steps.isDone());
            } finally {
                steps.join();
            }
        }
    }

    /** llama-server with a slot for each user passes over the longest conversation for each, and sends a mask of that size. */
    @ParameterizedTest
    @CsvSource({"qwen3-tiny, 100", "qwen3-tiny, 2000", "qwen35-tiny, 100", "qwen35-tiny, 2000", "nemotron_h-tiny, 100"})
    void aCrowdCostsWhatItCostsLlamaServer(String name, int depth) {
        try (var rig = new WatchedStage(name)) {
            List<SequenceMemory> crowd = new ArrayList<>();
            for (int user = 0; user < USERS; user++) {
                crowd.add(rig.skip(rig.stage.openSequence(), depth));
                rig.skip(rig.stage.openSequence(), 500); // An idle conversation.
            }
            int steps = 24;
            int cells = Pass.rounded(depth + steps);
            rig.watch();
            rig.step(crowd, 0, PICKS);
            assertEquals(rig.count(Fn.FLASH_ATTN_EXT_ROWS) * (long) USERS * cells, rig.scores);
            assertEquals(0, rig.count(Fn.FLASH_ATTN_EXT));
            rig.step(crowd, 0, PICKS);
            rig.step(crowd, 0, PICKS);

            rig.watch();
            IntStream.range(3, steps).forEach(_ -> rig.step(crowd, 0, PICKS));
            long tokens = (steps - 3L) * USERS;
            assertEquals(steps - 3, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC));
            assertEquals(0, rig.count(Fn.BACKEND_SCHED_ALLOC_GRAPH), "graphs have changed");
            assertEquals(0, rig.count(Fn.BACKEND_TENSOR_COPY), "states have moved");
            assertTrue(
                    rig.bytesUp <= 1.2 * tokens * (Float.BYTES * rig.recipe.hidden() + Short.BYTES * cells),
                    rig.bytesUp + " up");
            assertTrue(rig.bytesDown <= tokens * 3 * Float.BYTES * PICKS, rig.bytesDown + " down");
            rig.kernels.requireNoFailure();
        }
    }

    /** ggml waits for the device before it lays a graph out anew. */
    @Test
    void thePassesOfAPromptShareOneLayout() {
        try (var rig = new WatchedStage("qwen3-tiny")) {
            rig.watch();
            rig.read(rig.stage.openSequence(), 4 * Passes.USUAL_TOKENS);
            assertEquals(4, rig.count(Fn.BACKEND_SCHED_ALLOC_GRAPH));
            assertEquals(1, rig.count(Fn.BACKEND_SCHED_RESERVE), "only the pass with the logits differs");
        }
    }

    @Test
    void shortAnswersDoNotPassOverALongOne() {
        try (var rig = new WatchedStage("qwen3-tiny")) {
            List<SequenceMemory> crowd = new ArrayList<>();
            for (int user = 0; user < USERS; user++) {
                crowd.add(rig.skip(rig.stage.openSequence(), user == 7 ? 20_000 : 200));
            }
            rig.watch();
            rig.step(crowd, 0, PICKS);
            assertEquals(rig.recipe.layers() * ((USERS - 1L) * Pass.CELL_STEP + Pass.rounded(20_001)), rig.scores);
        }
    }

    @ParameterizedTest
    @CsvSource({"qwen35-tiny, GATED_DELTA_NET", "nemotron_h-tiny, SSM_SCAN"})
    void aRecurrenceTakesACrowdAndItsDraftsInOneNode(String name, Fn recurrence) {
        try (var rig = new WatchedStage(name)) {
            long layers = ((GgmlStage) rig.stage.compiled())
                    .program.body().stream()
                            .filter(CacheOp.Recurrence.class::isInstance)
                            .count();
            List<SequenceMemory> crowd =
                    Stream.generate(rig.stage::openSequence).limit(16).toList();
            for (int drafted : new int[] {0, 3}) {
                rig.watch();
                rig.step(crowd, drafted, PICKS);
                assertEquals(1, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC));
                assertEquals(layers, rig.count(recurrence));
                assertEquals(layers, rig.count(Fn.SSM_CONV));
            }
        }
    }

    @Test
    void aGrowingCacheStaysOnTheDevice() {
        try (var rig = new WatchedStage("qwen35-tiny");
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
        try (var rig = new WatchedStage(name)) {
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
        try (var rig = new WatchedStage(name)) {
            rig.watch();
            float[] whole = rig.read(rig.stage.openSequence(), 100);
            int nodes = rig.count(Fn.FLASH_ATTN_EXT);
            rig.kernels.call((device, _) ->
                    device.launchFlops = 40.0 * 4 * rig.recipe.heads() * rig.recipe.headSize() * Pass.CELL_STEP);
            rig.read(rig.stage.openSequence(), 40); // The first graph makes way.
            rig.watch();
            assertClose(whole, rig.read(rig.stage.openSequence(), 100));
            assertEquals(1, rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC));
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
        "OLDEST, qwen3-tiny, F16",
        "OLDEST, llama-tiny, Q8_0",
        "OLDEST, gemma3-tiny, F32"
    })
    void conversationsTakeTurnsBesideAnIdleOne(GgmlBuilds build, String name, CacheType cache) {
        takeTurns(build, name, cache, 40);
    }

    /** Two conversations take turns on both sides of a third, and give what each gives alone. @param step the tokens of a batch */
    public static void takeTurns(GgmlBuilds build, String name, CacheType cache, int step) {
        try (var rig = new WatchedStage(build, name, FileType.F32, cache, Long.MAX_VALUE)) {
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
            // Whether Vulkan takes them depends on the version that Debian has.
            if (build != GgmlBuilds.VULKAN) {
                assertEquals(
                        build == GgmlBuilds.OLDEST,
                        rig.count(Fn.BACKEND_SCHED_GRAPH_COMPUTE_ASYNC) > 4 * steps,
                        "pages move only where ggml takes no lists of cells");
            }
            rig.kernels.requireNoFailure();
        }
    }

    /** The cache's tensors stay within lavapipe's 128 MiB, and go to the host if a caller takes more positions all the same. */
    public static void outgrowLargestTensor() {
        try (var rig = new WatchedStage(GgmlBuilds.VULKAN, "qwen3-tiny", FileType.F32, CacheType.F16, Long.MAX_VALUE)) {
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
