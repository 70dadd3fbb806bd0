package shoal.engine.generate;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;
import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.KeyValuePages;
import shoal.bridge.kernel.SequenceMemory;
import shoal.bridge.kernel.cuda.CudaStandIn;
import shoal.bridge.kernel.device.Devices;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.wire.ActivationCodec;
import shoal.codec.wire.ActivationType;
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomSource;
import shoal.engine.make.Recipe;
import shoal.engine.model.Batch;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;

/** Runs a tiny model whose activations pass 65,504, as a trained model's do, through every place that narrows a value. */
class LargeActivationsTest {
    private static final Recipe RECIPE = Recipe.of("gemma3-tiny");
    private static final int WIDTH = RECIPE.hidden();
    private static final int OUTLIER = 7;
    private static final int CONTEXT = 32;
    private static final int[] PROMPT =
            new Random(1).ints(4, 0, RECIPE.vocabulary()).toArray();

    /**
     * One channel of the residual stream is 262,144 while the others are near 1, and the norms' weights make up for it. The same channel
     * enters each feed-forward product as 131,072, where it meets tiny weights.
     */
    private static RandomSource withOutliers() {
        var model = new RandomSource(RECIPE, FileType.F16, 1);
        for (TensorInfo tensor : model.header().tensors()) {
            MemorySegment values = model.tensor(tensor);
            switch (tensor.name().replaceFirst("blk\\.\\d+\\.", "")) {
                case "token_embd.weight" -> fillColumn(values, 0x1p14f); // Gemma multiplies it by 16
                case "ffn_gate.weight", "ffn_up.weight" -> fillColumn(values, 0x1p-17f);
                case "attn_norm.weight", "ffn_norm.weight", "output_norm.weight" -> {
                    multiply(values, 0x1p14f);
                    values.setAtIndex(JAVA_FLOAT, OUTLIER, tensor.name().contains("ffn") ? 0x1p13f : 0);
                }
                default -> {}
            }
        }
        return model;
    }

    private static void fillColumn(MemorySegment halves, float value) {
        for (long i = OUTLIER; i < halves.byteSize() / Short.BYTES; i += WIDTH) {
            halves.setAtIndex(JAVA_SHORT, i, Float.floatToFloat16(value));
        }
    }

    private static void multiply(MemorySegment floats, float factor) {
        for (long i = 0; i < floats.byteSize() / Float.BYTES; i++) {
            floats.setAtIndex(JAVA_FLOAT, i, factor * floats.getAtIndex(JAVA_FLOAT, i));
        }
    }

    @Test
    void scaledEncodingsSurviveWhatBreaksPlainOnes() throws Exception {
        try (var model = withOutliers();
                Kernels cpu = kernels("cpu")) {
            var settings = new StageSettings(cpu, CONTEXT);
            float[] alone = logits(model, settings, 1, ActivationType.F32);
            assertArrayEquals(alone, logits(model, settings, 3, ActivationType.F32));
            assertEquals(0, error(alone, logits(model, settings, 3, ActivationType.F16_SCALED)), 0.002);
            assertEquals(0, error(alone, logits(model, settings, 3, ActivationType.Q8_0_OUTLIERS)), 0.03);

            assertTrue(error(alone, logits(model, settings, 3, ActivationType.Q8_0)) > 0.2);
            var overflow = assertThrows(MalformedException.class, () -> logits(model, settings, 3, ActivationType.F16));
            assertNames("coordinator.activations=f32", overflow);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"cpu", "vector"})
    void everyCacheTypeAgreesWithTheOracle(String name) throws Exception {
        try (var model = withOutliers();
                Kernels oracle = kernels("scalar");
                Kernels kernels = kernels(name)) {
            float[] expected = firstLayer(model, oracle, CacheType.F32);
            for (CacheType cache : CacheType.values()) {
                if (cache == CacheType.INT8 && !CacheType.allowInt8(kernels)) {
                    continue;
                }
                double allowed = cache == CacheType.Q8_0 || cache == CacheType.INT8 ? 0.03 : 0.003;
                assertEquals(0, error(expected, firstLayer(model, kernels, cache)), allowed, cache.name());
            }
        }
    }

    @ParameterizedTest
    @EnumSource
    void aStandbyCopyContinuesWithTheSameBits(CacheType cache) throws Exception {
        try (var model = withOutliers();
                Kernels cpu = kernels("cpu");
                Stage stage = Architectures.open(model, new LayerRange(0, 2), new StageSettings(cpu, CONTEXT, cache));
                SequenceMemory original = stage.openSequence();
                SequenceMemory standby = stage.openSequence();
                Arena arena = Arena.ofShared()) {
            append(stage, original);
            var pages = KeyValuePages.allocate(original.shape(), PROMPT.length, arena);
            original.copyTo(pages);
            standby.copyFrom(KeyValuePages.read(pages.sealed(), standby.shape(), standby.capacity()));
            float[] expected = append(stage, original);
            assertTrue(expected[OUTLIER] > 65_504);
            assertArrayEquals(expected, append(stage, standby));
        }
    }

    /** The weights are quantised, because rounding activations to 8 bits for them must not hide the overflow. */
    @ParameterizedTest
    @ValueSource(strings = {"cpu", "vector"})
    void keysAndValuesBeyondTheCacheAreRefusedWithARemedyThatWorks(String name) throws Exception {
        try (Kernels oracle = kernels("scalar");
                Kernels kernels = kernels(name)) {
            for (String norm : List.of("blk.0.attn_k_norm.weight", "blk.0.attn_norm.weight")) {
                try (var model = new RandomSource(RECIPE, FileType.Q8_0, 1)) {
                    model.header().tensors().stream()
                            .filter(tensor -> tensor.name().equals(norm))
                            .forEach(tensor -> multiply(model.tensor(tensor), 0x1p26f));
                    for (CacheType cache : List.of(CacheType.F16, CacheType.Q8_0)) {
                        assertNames(
                                "compute.cache=f32",
                                assertThrows(
                                        MalformedException.class,
                                        () -> firstLayer(model, kernels, cache),
                                        norm + " " + cache));
                    }
                    assertEquals(
                            0,
                            error(firstLayer(model, oracle, CacheType.F32), firstLayer(model, kernels, CacheType.F32)),
                            0.03,
                            norm);
                }
            }
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"device", "cuda stand-in"})
    @Tag("deep")
    @Tag("opencl-models")
    void devicesAgreeAndRefuseToo(String name) throws Exception {
        everyCacheTypeAgreesWithTheOracle(name);
        keysAndValuesBeyondTheCacheAreRefusedWithARemedyThatWorks(name);
    }

    private static void assertNames(String remedy, MalformedException failure) {
        String message = String.valueOf(failure.getMessage());
        assertTrue(message.contains(remedy), message);
        assertFalse(message.contains("damaged"), message);
    }

    private static Kernels kernels(String name) throws Exception {
        return switch (name) {
            case "device" -> Devices.open();
            case "cuda stand-in" -> CudaStandIn.open();
            default -> KernelChoice.open(new KernelSettings(name, 1)).kernels();
        };
    }

    private static float[] logits(RandomSource model, StageSettings settings, int stages, ActivationType type) {
        var codec = new ActivationCodec(WIDTH);
        var pipeline = new Perplexity.Pipeline(stages, (values, rows) -> {
            var wire = MemorySegment.ofArray(new byte[rows * type.sizeBytes(WIDTH)]);
            codec.encode(type, values, rows, wire);
            codec.decode(type, wire, rows, values);
        });
        float[] logits = new float[PROMPT.length * RECIPE.vocabulary()];
        try (var chain = new StageChain(model, settings, pipeline)) {
            chain.restart();
            chain.append(PROMPT, Batch.Wanted.ALL, MemorySegment.ofArray(logits));
        }
        return logits;
    }

    /** Returns the first layer's output without the outlier channel, which would hide every error. */
    private static float[] firstLayer(RandomSource model, Kernels kernels, CacheType cache) {
        try (Stage stage = Architectures.open(model, new LayerRange(0, 0), new StageSettings(kernels, CONTEXT, cache));
                SequenceMemory sequence = stage.openSequence()) {
            float[] rows = append(stage, sequence);
            for (int i = OUTLIER; i < rows.length; i += WIDTH) {
                rows[i] = 0;
            }
            return rows;
        }
    }

    private static float[] append(Stage stage, SequenceMemory sequence) {
        float[] rows = new float[PROMPT.length * WIDTH];
        stage.run(Batch.ofTokens(sequence, sequence.length(), PROMPT, Batch.Wanted.ALL), MemorySegment.ofArray(rows));
        return rows;
    }

    /** Returns the relative error in the Euclidean norm. */
    private static double error(float[] expected, float[] actual) {
        double difference = 0;
        double size = 0;
        for (int i = 0; i < expected.length; i++) {
            difference += Math.pow(expected[i] - actual[i], 2);
            size += Math.pow(expected[i], 2);
        }
        return Math.sqrt(difference / size);
    }
}
