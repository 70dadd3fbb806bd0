package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.DryRun;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.SplitKernels;
import shoal.codec.base.ContextLengths;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;

/** Stages share the memory of devices, and move between them and the CPU in the middle of a sequence. */
@Tag("deep")
@Tag("ggml")
public class DeviceSharesTest {
    private static final int UNTIL_IDLE = DeviceShares.IDLE_BATCHES;

    /** A sequence whose every step must give what it gave on a device of its own. */
    private record Answer(Stage stage, SequenceMemory sequence, List<float[]> expected, float tolerance) {
        void goOn(int steps) {
            for (int i = 0; i < steps; i++) {
                assertArrayEquals(expected.get(sequence.length()), step(stage, sequence), tolerance);
            }
        }
    }

    private static float[] step(Stage stage, SequenceMemory sequence) {
        float[] logits = new float[stage.outputWidth()];
        stage.run(
                Batch.ofTokens(sequence, sequence.length(), new int[] {100 + sequence.length()}, Batch.Wanted.LAST),
                MemorySegment.ofArray(logits));
        return logits;
    }

    private static long bytes(Stage stage, int layers) {
        return new MemoryPlan(((GgmlStage) stage.compiled()).program, Long.MAX_VALUE, ContextLengths.USUAL)
                .share(layers)
                .bytes();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "arch/qwen3",
                "arch/gpt-oss",
                "arch-2026/qwen35",
                "arch-2026/gemma4-e2b",
                "arch-2026/deepseek4",
                "arch-2026/nemotron_h"
            })
    void theDeviceGoesToTheStageThatWorks(String name) throws IOException {
        takeTurns(GgmlBuilds.TWIN, name, 0);
    }

    /** The device holds the model and one more layer. */
    public static void takeTurns(GgmlBuilds build, String name, float tolerance) throws IOException {
        var clock = new AtomicLong();
        try (ModelFile file = GgmlStageTest.file(name);
                Kernels roomy = build.open(Long.MAX_VALUE);
                Stage alone = GgmlStageTest.open(file, roomy);
                SequenceMemory sequence = alone.openSequence();
                GgmlKernels kernels =
                        withClock(build.open(bytes(alone, alone.config().layers()) + bytes(alone, 1)), clock);
                Stage older = GgmlStageTest.open(file, kernels)) {
            List<float[]> expected = Stream.generate(() -> step(alone, sequence))
                    .limit(4 * UNTIL_IDLE)
                    .toList();
            int layers = alone.config().layers();
            var first = new Answer(older, older.openSequence(), expected, tolerance);
            first.goOn(CacheShape.PAGE_POSITIONS);
            try (Stage newer = GgmlStageTest.open(file, kernels)) {
                var second = new Answer(newer, newer.openSequence(), expected, tolerance);
                DryRun.of(() -> second.goOn(UNTIL_IDLE));
                second.goOn(UNTIL_IDLE - 1);
                assertTrue(newer.compiled().isDisplaced() && !older.compiled().isDisplaced());
                assertEquals(List.of(0, layers - 1), onTheCpu(older, newer));
                assertTrue(((GgmlStage) newer.compiled()).counts().splits() <= 2);
                second.goOn(1);
                assertEquals(List.of(layers, 0), onTheCpu(older, newer));
                for (int turn = 0; turn <= DeviceShares.IDLE_BATCHES; turn++) {
                    first.goOn(1);
                    second.goOn(1);
                    assertEquals(List.of(layers - 1, 0), onTheCpu(older, newer));
                }
                clock.addAndGet(DeviceShares.IDLE_NANOS);
                first.goOn(1);
                assertEquals(List.of(0, layers), onTheCpu(older, newer));
                clock.addAndGet(DeviceShares.IDLE_NANOS);
                second.goOn(1);
                assertEquals(List.of(layers, 0), onTheCpu(older, newer));
            }
            DryRun.of(() -> first.goOn(2));
            assertEquals(List.of(0), onTheCpu(older));
            assertEquals(1, ((GgmlStage) older.compiled()).counts().splits());
            kernels.requireNoFailure();
        }
    }

    private static GgmlKernels withClock(GgmlKernels kernels, AtomicLong nanos) {
        kernels.call((device, _) -> device.shares.clock = nanos::get);
        return kernels;
    }

    private static List<Integer> onTheCpu(Stage... stages) {
        return Stream.of(stages)
                .map(stage -> Integer.valueOf("0" + stage.placement().replaceFirst(" layers on the CPU, while .*", "")))
                .toList();
    }

    @Test
    void aSecondDeviceTakesLayersBeforeTheCpuTakesExperts() throws IOException {
        try (ModelFile file = GgmlStageTest.file("arch/mixtral");
                Kernels roomy = GgmlBuilds.TWIN.open(Long.MAX_VALUE);
                Stage alone = GgmlStageTest.open(file, roomy)) {
            long tooLittle = bytes(alone, alone.config().layers()) - 1;
            try (Kernels both = new SplitKernels(Stream.generate(() -> new SplitKernels.Share(
                                    GgmlBuilds.TWIN.open(tooLittle), SplitKernels.AS_MANY_AS_FIT))
                            .limit(2)
                            .toList());
                    Stage shared = GgmlStageTest.open(file, both)) {
                assertTrue(
                        shared.placement().startsWith("layers 0-1 on ")
                                && !shared.placement().contains("experts"),
                        shared::placement);
                assertArrayEquals(step(alone, alone.openSequence()), step(shared, shared.openSequence()));
            }
        }
    }

    /** The device holds the mixture and the usual context, and then many sequences fill its cache. */
    @Test
    void expertsGiveWayToTheCache() throws IOException {
        try (ModelFile file = GgmlStageTest.file("arch/qwen3moe");
                Kernels roomy = GgmlBuilds.TWIN.open(Long.MAX_VALUE);
                Stage alone = GgmlStageTest.open(file, roomy);
                Kernels kernels =
                        GgmlBuilds.TWIN.open(bytes(alone, alone.config().layers()));
                Stage stage = GgmlStageTest.open(file, kernels)) {
            SequenceMemory reference = alone.openSequence();
            var answer = new Answer(
                    stage,
                    stage.openSequence(),
                    Stream.generate(() -> step(alone, reference)).limit(4).toList(),
                    1e-3f);
            answer.goOn(2);
            assertEquals("", stage.placement());
            assertTrue(stage.compiled().mostPositions() > ContextLengths.USUAL);
            for (int page = 0; page < ContextLengths.USUAL / CacheShape.PAGE_POSITIONS; page++) {
                step(stage, stage.openSequence());
            }
            assertTrue(stage.placement().startsWith("the experts of"), stage.placement());
            answer.goOn(2);
        }
    }
}
