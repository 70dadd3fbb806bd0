package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.Publishers;
import shoal.engine.arch.PublishedFamiliesTest;
import shoal.engine.make.FileType;
import shoal.engine.model.ModelFile;
import shoal.engine.model.ModelKeys;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Each checkpoint of {@code publishers} becomes what llama.cpp's converter makes of it: the same tensors, and keys that give the same results. */
@Tag("deep")
@Tag("publishers")
class PublishedConversionTest {
    /** These take more than renaming: padding, tables of hashes, blocks of four bits, or further modules. */
    private static final String REFUSED = "gemma3n|qwen38-next|deepseek-v4|gpt-oss.*|embedding-gemma";

    /** llama.cpp's converter joins some matrices of these. */
    private static final String FUSED = "qwen35(-yarn|-moe-fused)?";

    /** Its config.json is falsified, so that the file lacks a key as the first ones did. */
    private static final String FALSIFIED = "kimi-k2-first";

    @TempDir
    Path folder;

    static List<String> names() throws Exception {
        return Publishers.names().stream()
                .filter(name -> !name.equals(FALSIFIED))
                .toList();
    }

    @ParameterizedTest
    @MethodSource("names")
    void itIsConvertedAsByLlamaCpp(String name) throws IOException {
        Path checkpoint = Publishers.checkpoint(name);
        Path out = folder.resolve("model.gguf");
        if (name.matches(REFUSED)) {
            String refusal = assertThrows(
                            MalformedException.class,
                            () -> ModelConverter.weightFiles(checkpoint, HfCheckpointFolder.list(checkpoint)))
                    .getMessage();
            assertTrue(refusal.contains("GGUF release"), refusal);
            return;
        }
        ModelConverter.convert(checkpoint, out, FileType.F32, (_, _) -> {});
        try (ModelFile ours = ModelFile.open(out);
                ModelFile theirs = ModelFile.open(Publishers.gguf(name))) {
            assertEquals(theirs.header().architecture(), ours.header().architecture());
            assertEquals(List.of(), ModelKeys.unknown(ours.header()));
            Map<String, List<Long>> expectedShapes = shapes(theirs);
            Map<String, List<Long>> shapes = shapes(ours);
            if (name.matches(FUSED)) {
                expectedShapes.keySet().retainAll(shapes.keySet());
                shapes.keySet().retainAll(expectedShapes.keySet());
            }
            assertEquals(expectedShapes, shapes);
            for (String tensor : shapes.keySet()) {
                // PyTorch's exponential may differ in the last bit.
                boolean isComputed = tensor.matches(".*ssm_a|rope_freqs.*");
                float[] expected = values(theirs, tensor);
                float[] found = values(ours, tensor);
                for (int i = 0; i < expected.length; i++) {
                    assertEquals(expected[i], found[i], isComputed ? 4 * Math.ulp(expected[i]) : 0, tensor);
                }
            }
            JsonNode results = Publishers.results(name);
            assertArrayEquals(
                    PublishedFamiliesTest.result(theirs, results), PublishedFamiliesTest.result(ours, results), 2e-3f);
        }
    }

    private static Map<String, List<Long>> shapes(ModelFile file) {
        return new TreeMap<>(file.header().tensors().stream()
                .collect(Collectors.toMap(
                        TensorInfo::name,
                        tensor -> tensor.dimensions().stream()
                                .filter(size -> size > 1)
                                .toList())));
    }

    private static float[] values(ModelFile file, String name) {
        return file.tensor(file.header().requiredTensor(name)).toArray(ValueLayout.JAVA_FLOAT_UNALIGNED);
    }

    /** A setting that the architecture would not honour is refused before any weights are fetched, and wrong sizes before any are written. */
    @ParameterizedTest
    @CsvSource({
        "qwen3-moe, norm_topk_prob, false, norm_topk_prob is false; the converter supports only true",
        "qwen2-moe, mlp_only_layers, [0], mlp_only_layers is [0]",
        "olmoe, clip_qkv, 8.0, clip_qkv is 8.0",
        "gemma2, query_pre_attn_scalar, 24, query_pre_attn_scalar is 24",
        "stablelm, use_parallel_residual, true, use_parallel_residual is true",
        "granite, hidden_act, \"gelu\", only silu for Granite 3",
        "granite, num_hidden_layers, 3, tensor blk.2.attn_norm.weight",
        "granite, num_hidden_layers, 1, is of layer 1",
        "granite, head_dim, 30, which config.json does not imply",
        "deepseek-v3, v_head_dim, 24, which config.json does not imply",
        "mixtral, num_local_experts, 7, do not fit"
    })
    void anotherSettingIsRefused(String name, String key, String value, String refusal) throws Exception {
        Publishers.names();
        try (Stream<Path> files = Files.list(Publishers.checkpoint(name))) {
            for (Path file : files.toList()) {
                Files.copy(file, folder.resolve(file.getFileName()));
            }
        }
        Path config = folder.resolve("config.json");
        JsonMapper json = JsonMapper.shared();
        json.writeValue(config, ((ObjectNode) json.readTree(config)).set(key, json.readTree(value)));
        Path out = folder.resolve("model.gguf");
        String message = assertThrows(
                        MalformedException.class, () -> ModelConverter.convert(folder, out, null, (_, _) -> {}))
                .getMessage();
        assertTrue(message.contains(refusal), message);
        assertFalse(Files.exists(out));
    }
}
