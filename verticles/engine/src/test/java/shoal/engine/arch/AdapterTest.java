package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.device.Devices;
import shoal.bridge.kernel.ggml.GgmlBuilds;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.Overlay;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelWriter;
import shoal.engine.model.EmbeddingChain;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;

/** A model with a LoRA adapter gives the logits of the model into which that adapter is merged. */
class AdapterTest {
    private static final int[] TEXT = {5, 80, 33, 7, 120, 64, 9};
    private static final int RANK = 3;
    private static final float ALPHA = 6;
    private static final String DENSE = "output|.*\\.(attn_(q|k|v|qkv|output)|ffn_(gate|up|down))";

    @TempDir
    private Path folder;

    /** Writes a random adapter for the matrices of these names, and merges it into the model. */
    private Path adapt(EditedModel model, String names) throws IOException {
        var random = new Random(1);
        var tensors = new ArrayList<TensorInfo>();
        Map<String, float[]> values = new HashMap<>();
        for (TensorInfo matrix : List.copyOf(model.tensors.values())) {
            if (!matrix.name().matches("(" + names + ")\\.weight")) {
                continue;
            }
            int columns = (int) matrix.dimension(0);
            int rows = (int) matrix.dimension(1);
            float[] a = noise(RANK * columns, random);
            float[] b = noise(rows * RANK, random);
            float[] merged = model.remove(matrix.name());
            for (int i = 0; i < rows * columns * RANK; i++) {
                merged[i / RANK] += ALPHA
                        / RANK
                        * b[i / RANK / columns * RANK + i % RANK]
                        * a[i % RANK * columns + i / RANK % columns];
            }
            model.put(matrix.name(), merged, columns, rows);
            tensors.add(new TensorInfo(
                    matrix.name() + Overlay.LORA_A, List.of((long) columns, (long) RANK), GgmlType.F32, 0));
            tensors.add(
                    new TensorInfo(matrix.name() + Overlay.LORA_B, List.of((long) RANK, (long) rows), GgmlType.F32, 0));
            values.put(matrix.name() + Overlay.LORA_A, a);
            values.put(matrix.name() + Overlay.LORA_B, b);
        }
        var keys = new LinkedHashMap<String, MetadataValue>();
        keys.put("general.architecture", model.keys.get("general.architecture"));
        keys.put("general.type", new MetadataValue.Text("adapter"));
        keys.put("adapter.type", new MetadataValue.Text("lora"));
        keys.put(Overlay.LORA_ALPHA, new MetadataValue.Float32(ALPHA));
        Path file = folder.resolve("adapter.gguf");
        new ModelWriter(GgufWriter.write(keys, tensors).gguf(), FileType.F32, true)
                .write(
                        file,
                        (name, first, count, into) -> System.arraycopy(values.get(name), (int) first, into, 0, count),
                        1,
                        _ -> {});
        return file;
    }

    private static float[] noise(int count, Random random) {
        float[] values = new float[count];
        for (int i = 0; i < count; i++) {
            values[i] = (float) random.nextGaussian(0, 0.08);
        }
        return values;
    }

    private static float[] logits(EditedModel model, Kernels kernels, int... cuts) {
        try (var chain = new Chain(model.source(), StageSettings.of(kernels), cuts)) {
            return chain.logits(TEXT);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"llama-tiny", "qwen2-tiny", "phi3-tiny", "gemma4-tiny"})
    void equalsTheMergedModelAtEveryCut(String recipe) throws IOException {
        Path base = References.made(recipe);
        var merged = new EditedModel(base);
        var adapted =
                new EditedModel(base, adapt(merged, recipe.startsWith("gemma") ? ".*\\.(attn_q|ffn_down)" : DENSE));
        try (Kernels cpu = EmbeddingChain.kernels("cpu")) {
            float[] whole = logits(adapted, cpu);
            assertArrayEquals(logits(merged, cpu), whole, 2e-3f);
            assertFalse(Arrays.equals(logits(new EditedModel(base), cpu), whole));
            for (int cut = 1;
                    cut < Architectures.config(merged.source().header()).layers();
                    cut++) {
                assertArrayEquals(whole, logits(adapted, cpu, cut), "cut " + cut);
            }
        }
    }

    @Tag("deep")
    @Tag("opencl-models")
    @Test
    void soItDoesOnDevices() throws IOException {
        Path base = References.made("llama-tiny");
        var merged = new EditedModel(base);
        var adapted = new EditedModel(base, adapt(merged, DENSE));
        try (Kernels ggml = GgmlBuilds.NEWEST.open(Long.MAX_VALUE);
                Kernels device = Devices.open()) {
            assertArrayEquals(logits(merged, ggml), logits(adapted, ggml), 2e-2f);
            assertArrayEquals(logits(merged, device), logits(adapted, device), 2e-3f);
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            llama-tiny   | blk.0.attn_q       | qwen2-tiny   | it is for a llama, and this model is a qwen2
            llama-tiny   | blk.0.attn_q       | phi3-tiny    | and this model has none
            llama-tiny   | output_norm        | llama-tiny   | only the dense matrices
            mixtral-tiny | blk.0.ffn_gate_inp | mixtral-tiny | blk.0.ffn_gate_inp.weight.lora_a has no place
            """)
    void whatCannotBeAppliedIsRefused(String trainedOn, String matrix, String given, String cause) throws IOException {
        Path adapter = adapt(new EditedModel(References.made(trainedOn)), matrix);
        assertTrue(refusal(given, adapter).contains(cause), refusal(given, adapter));
    }

    @Test
    void anotherSizeIsRefusedWithBothShapes() throws IOException {
        var larger = new EditedModel(References.made("llama-tiny"));
        TensorInfo own = larger.tensors.get("blk.0.ffn_up.weight");
        larger.put(own.name(), new float[96 * 40], 96, 40);
        assertEquals(
                "the adapter is for another model: its blk.0.ffn_up.weight is 40 × 96, and this model's is "
                        + own.dimension(1) + " × " + own.dimension(0) + ". Name the model that it was trained on",
                refusal("llama-tiny", adapt(larger, "blk.0.ffn_up")));
    }

    private static String refusal(String recipe, Path adapter) throws IOException {
        try (ModelFile model = ModelFile.open(References.made(recipe))) {
            return assertThrows(MalformedException.class, () -> HeaderCheck.require(model, List.of(adapter)))
                    .getMessage();
        }
    }
}
