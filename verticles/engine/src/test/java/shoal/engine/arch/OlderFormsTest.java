package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.device.Devices;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;

/** A model in another form that llama.cpp loads gives the logits of its usual form, bit for bit. */
class OlderFormsTest {
    @TempDir
    Path folder;

    private final SequencedMap<String, MetadataValue> keys = new LinkedHashMap<>();
    private final Map<String, TensorInfo> tensors = new LinkedHashMap<>();
    private final Map<String, byte[]> data = new HashMap<>();
    private KernelSettings settings = new KernelSettings("scalar", 1);

    @Test
    void gemma2HasItsSoftCapsWithoutTheKeys() throws IOException {
        float[] usual = make("gemma2-tiny");
        keys.keySet().removeIf(key -> key.endsWith("softcapping"));
        assertArrayEquals(usual, logits());
    }

    @ParameterizedTest
    @ValueSource(strings = {"qwen2moe", "qwen3moe"})
    void expertWidthsFollowFromTheFeedForwardLength(String family) throws IOException {
        float[] usual = make(family + "-tiny");
        keys.keySet().removeIf(key -> key.endsWith("feed_forward_length"));
        keys.put(family + ".feed_forward_length", new MetadataValue.UInt32(512));
        assertArrayEquals(usual, logits());
    }

    @Test
    void aListOfEqualNumbersIsThatNumberAndARopeFactorOfZeroIsNone() throws IOException {
        float[] usual = make("mixtral-tiny");
        Gguf header = GgufWriter.write(keys, List.of()).gguf();
        int[] list = new int[header.requiredInt("llama.block_count")];
        for (String key : List.of(
                "feed_forward_length", "expert_used_count", "attention.head_count", "attention.head_count_kv")) {
            Arrays.fill(list, header.requiredInt("llama." + key));
            keys.put("llama." + key, MetadataValue.Array.ofInts(list));
        }
        keys.put("llama.rope.scaling.factor", new MetadataValue.Float32(0));
        assertArrayEquals(usual, logits());

        list[2] = 1;
        keys.put("llama.attention.head_count_kv", MetadataValue.Array.ofInts(list));
        String refusal = assertThrows(MalformedException.class, this::logits).getMessage();
        assertTrue(refusal.contains("head_count_kv is 2 for layer 0 and 1 for layer 2"), refusal);
    }

    @ParameterizedTest
    @ValueSource(strings = {"scalar", "vector", "fastest"})
    void oneMatrixMayHoldQueriesKeysAndValues(String kernels) throws IOException {
        settings = kernels.equals("device")
                ? Devices.settings()
                : new KernelSettings(kernels.equals("fastest") ? null : kernels, 1);
        float[] usual = make("qwen2-tiny");
        fuse("weight");
        assertArrayEquals(usual, logits(), "with three biases");
        fuse("bias");
        assertArrayEquals(usual, logits(), "with one bias");
    }

    @Test
    @Tag("deep")
    @Tag("opencl-models")
    void soItMayOnADevice() throws IOException {
        oneMatrixMayHoldQueriesKeysAndValues("device");
    }

    private void fuse(String ending) {
        for (int layer = 0; tensors.containsKey("blk." + layer + ".attn_norm.weight"); layer++) {
            String prefix = "blk." + layer + ".attn_";
            List<TensorInfo> three = Stream.of("q.", "k.", "v.")
                    .map(name -> tensors.remove(prefix + name + ending))
                    .toList();
            var shape = new ArrayList<>(three.getFirst().dimensions());
            shape.set(
                    shape.size() - 1,
                    three.stream()
                            .mapToLong(part -> part.dimensions().getLast())
                            .sum());
            var fused = new TensorInfo(
                    prefix + "qkv." + ending, shape, three.getFirst().type(), 0);
            ByteBuffer bytes = ByteBuffer.allocate((int) fused.sizeBytes());
            three.forEach(part -> bytes.put(data.get(part.name())));
            tensors.put(fused.name(), fused);
            data.put(fused.name(), bytes.array());
        }
    }

    private float[] make(String recipe) throws IOException {
        Path path = folder.resolve("usual.gguf");
        RandomModel.write(Recipe.of(recipe), FileType.Q8_0, true, 5, path, _ -> {});
        try (ModelFile file = ModelFile.open(path)) {
            keys.putAll(file.header().metadata());
            for (TensorInfo tensor : file.header().tensors()) {
                tensors.put(tensor.name(), tensor);
                data.put(tensor.name(), file.tensor(tensor).toArray(ValueLayout.JAVA_BYTE));
            }
        }
        return logits();
    }

    private float[] logits() throws IOException {
        GgufWriter.Written written = GgufWriter.write(keys, tensors.values());
        ByteBuffer bytes = ByteBuffer.allocate((int) written.fileSize()).put(written.header());
        written.gguf()
                .tensors()
                .forEach(tensor -> bytes.put((int) written.gguf().fileOffset(tensor), data.get(tensor.name())));
        try (ModelFile file = ModelFile.open(Files.write(folder.resolve("changed.gguf"), bytes.array()));
                Kernels kernels = KernelChoice.of(settings).provider().open(settings);
                LocalGenerator generator = LocalGenerator.open(file, StageSettings.of(kernels))) {
            return generator.logits(new int[] {72, 292});
        }
    }
}
