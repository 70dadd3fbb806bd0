package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.StageSettings;

/** Files in NVFP4 have a factor beside each matrix and each expert. Matrices that are divided by theirs give the same logits. */
class ScaledMatricesTest {
    private static final int[] TEXT = {5, 80, 33, 7, 120, 64, 9};

    private static EditedModel scaled(String recipe) throws IOException {
        var model = new EditedModel(References.made(recipe));
        var random = new Random(1);
        for (TensorInfo tensor : List.copyOf(model.tensors.values())) {
            if (tensor.name()
                    .matches(
                            "(output|.*\\.(attn_(q|k|v|qkv|output)|ffn_(gate|up|down)(_exps|_shexp)?|ssm_(in|out)))\\.weight")) {
                float[] scales = new float[(int) tensor.dimension(2)];
                float[] inverses = new float[scales.length];
                for (int i = 0; i < scales.length; i++) {
                    scales[i] = Math.scalb(1f, -random.nextInt(1, 4));
                    inverses[i] = 1 / scales[i];
                }
                model.multiply(tensor.name(), inverses);
                model.put(tensor.name().replace(".weight", ".scale"), scales, scales.length);
                model.put(tensor.name().replace(".weight", ".input_scale"), inverses, scales.length);
            }
        }
        return model;
    }

    private static void assertSame(String recipe, Kernels kernels, float tolerance) throws IOException {
        try (var plain = new Chain(new EditedModel(References.made(recipe)).source(), StageSettings.of(kernels));
                var scaled = new Chain(scaled(recipe).source(), StageSettings.of(kernels), 1)) {
            assertArrayEquals(plain.logits(TEXT), scaled.logits(TEXT), tolerance);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"qwen2-tiny", "phi3-tiny", "mixtral-tiny", "qwen35moe-tiny", "nemotron_h_moe-tiny"})
    void onTheProcessor(String recipe) throws IOException {
        try (Kernels cpu = EmbeddingChain.kernels("cpu")) {
            assertSame(recipe, cpu, 1e-4f);
        }
    }

    @Tag("deep")
    @Tag("ggml")
    @ParameterizedTest
    @ValueSource(strings = {"mixtral-tiny", "nemotron_h_moe-tiny"})
    void onGgml(String recipe) throws IOException {
        try (Kernels ggml = GgmlBuilds.NEWEST.open(Long.MAX_VALUE)) {
            assertSame(recipe, ggml, 1e-2f);
        }
    }

    /** Their tensors have the usual names and shapes, so they would give nonsense. */
    @Test
    void rotatedWeightsAreRefused() throws IOException {
        var model = new EditedModel(References.made("qwen2-tiny"));
        model.keys.put("prism.hadamard.version", new MetadataValue.UInt32(1));
        var refusal = assertThrows(
                MalformedException.class,
                () -> Architectures.config(model.source().header()));
        assertTrue(refusal.getMessage().contains("rotated"), refusal.getMessage());
    }
}
