package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.HexFormat;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.generate.RecommendedSampling;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelQuantizer;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;

/** Converted checkpoints have the tensors of llama.cpp's converter and compute transformers' logits. */
class ModelConverterTest {
    @TempDir
    private Path temp;

    static Collection<String> checkpoints() {
        return TinyCheckpoint.REFERENCES.propertyNames();
    }

    @ParameterizedTest
    @MethodSource("checkpoints")
    void tensorsEqualThoseOfLlamaCpp(String name) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, name);
        for (var expected : checkpoint.reference.get("digests").properties()) {
            boolean published =
                    expected.getKey().equals(checkpoint.reference.get("dtype").asString());
            try (ModelFile file = checkpoint.open(published ? null : FileType.of(expected.getKey()))) {
                var digest = MessageDigest.getInstance("SHA-256");
                file.header().tensors().stream()
                        .sorted(Comparator.comparing(TensorInfo::name))
                        .forEach(tensor -> {
                            digest.update((tensor.name() + " " + tensor.type() + " " + tensor.dimensions())
                                    .getBytes(StandardCharsets.UTF_8));
                            digest.update(file.tensor(tensor).toArray(ValueLayout.JAVA_BYTE));
                        });
                assertEquals(
                        expected.getValue().asString(), HexFormat.of().formatHex(digest.digest()), expected.getKey());
            }
        }
    }

    @ParameterizedTest
    @MethodSource("checkpoints")
    void logitsEqualThoseOfTransformers(String name) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, name);
        // The F16 Gemma's norms are rounded to F16 after one is added.
        double tolerance = name.equals("gemma3") ? 5e-3 : 1e-4;
        KernelSettings settings = KernelSettings.defaults();
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings);
                ModelFile file = checkpoint.open(FileType.F32);
                LocalGenerator generator = LocalGenerator.open(file, StageSettings.of(kernels))) {
            float[] logits = generator.logits(TinyCheckpoint.ints(checkpoint.reference.get("prompt")));
            JsonNode expected = checkpoint.reference.get("logits");
            for (int id = 0; id < expected.size(); id++) {
                assertEquals(expected.get(id).asDouble(), logits[id], tolerance, "token " + id);
            }
        }
    }

    @Test
    @Tag("deep")
    @Tag("families")
    void convertingToATypeEqualsQuantisingAfterwards() throws Exception {
        var checkpoint = new TinyCheckpoint(temp, "llama3.1");
        Path published = Files.write(temp.resolve("published.gguf"), checkpoint.convert(null));
        Path quantised = temp.resolve("quantised.gguf");
        long weightBytes = Files.size(checkpoint.folder.resolve("model.safetensors"));
        for (FileType type : ModelConverter.types()) {
            ModelQuantizer.quantise(published, quantised, new ModelQuantizer.Request(type, false, false, 1), _ -> {});
            assertArrayEquals(Files.readAllBytes(quantised), checkpoint.convert(type), type.name());
            // At a thousand times the size, the fixed allowance no longer hides a wrong estimate.
            assertTrue(
                    ModelConverter.estimateBytes(1000 * weightBytes, type) >= 1000 * Files.size(quantised),
                    type.name());
        }
    }

    @Test
    void bytesChangeOnlyWithTheVersion() throws Exception {
        var digest = MessageDigest.getInstance("SHA-256");
        for (String name : checkpoints()) {
            var checkpoint = new TinyCheckpoint(temp, name);
            if (!name.startsWith("llama")) {
                checkpoint.useTokenizer(name.startsWith("qwen") ? "qwen" : "gemma");
            }
            digest.update(checkpoint.convert(FileType.Q4_K_M));
        }
        assertEquals(
                "3 f60077d8bc1919505259b9783491bdd96a7cbead0a98441985a809d676288202",
                ModelConverter.VERSION + " " + HexFormat.of().formatHex(digest.digest()),
                "peers and caches rely on these bytes: raise ModelConverter.VERSION when they change");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
    'do_sample': true, 'temperature': 0.6, 'top_k': 20, 'top_p': 0.9 | {TEMP=0.6, TOP_K=20.0, TOP_P=0.9}
    'temperature': 1, 'min_p': 0.05, 'repetition_penalty': 1.1       | {TEMP=1.0, MIN_P=0.05, PENALTY_REPEAT=1.1}
    'do_sample': false, 'temperature': 0.6                           | {TEMP=0.0}
    'temperature': 'warm', 'top_k': -1, 'top_p': null                | {}
    """)
    void recommendedSamplingIsKept(String config, String expected) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, "mistral");
        checkpoint.set("generation_config.json", config);
        try (ModelFile file = checkpoint.open(null)) {
            assertEquals(
                    expected, RecommendedSampling.of(file.header()).values().toString());
        }
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void namedTemplatesAreKept(boolean inFolder) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, "mistral");
        if (inFolder) {
            Files.createDirectory(checkpoint.folder.resolve("additional_chat_templates"));
            checkpoint.write("chat_template.jinja", "plain");
            checkpoint.write("additional_chat_templates/tool_use.jinja", "tools");
            checkpoint.write("additional_chat_templates/._tool_use.jinja", "");
        } else {
            checkpoint.set("tokenizer_config.json", "'chat_template': {'default': 'plain', 'tool_use': 'tools'}");
        }
        try (ModelFile file = checkpoint.open(null)) {
            assertEquals("plain", file.header().text("tokenizer.chat_template"));
            assertEquals("tools", file.header().text("tokenizer.chat_template.tool_use"));
            assertArrayEquals(new String[] {"tool_use"}, file.header().texts("tokenizer.chat_templates"));
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
    model.embed_tokens  | lm_head
    ^                   | module.
    ^                   | _orig_mod.module.
    ^                   | base_model.model.
    (layers.[0-9]+.)    | $1_checkpoint_wrapped_module._orig_mod.
    """)
    void tensorsMayHaveTheNamesThatTrainersGive(String part, String replacement) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, "mistral");
        checkpoint.shapes.remove("lm_head.weight");
        checkpoint.set("config.json", "'tie_word_embeddings': true");
        checkpoint.writeWeights(_ -> {});
        byte[] expected = checkpoint.convert(null);
        checkpoint.writeWeights(header -> checkpoint
                .shapes
                .propertyNames()
                .forEach(name -> header.set(name.replaceFirst(part, replacement), header.remove(name))));
        assertArrayEquals(expected, checkpoint.convert(null));
    }

    @Test
    void shardsLinksAndOtherFilesDoNotChangeTheBytes() throws Exception {
        byte[] expected = new TinyCheckpoint(temp, "mistral").convert(null);
        var checkpoint = new TinyCheckpoint(temp, "mistral");
        checkpoint
                .shapes
                .putArray("model.layers.0.self_attn.rotary_emb.inv_freq")
                .add(16);
        checkpoint.shard(name -> name.contains("mlp"));
        checkpoint.set("config.json", "'_name_or_path': 'elsewhere', 'dtype': 'float16', 'hidden_size': 64.0");
        for (String other :
                List.of("consolidated.safetensors", "pytorch_model.bin", "modeling.py", "adapter_config.json")) {
            checkpoint.write(other, "never read");
        }
        for (String name : HfCheckpointFolder.list(checkpoint.folder)) {
            Path file = checkpoint.folder.resolve(name);
            Files.createSymbolicLink(file, Files.move(file, temp.resolve("blob" + name.hashCode())));
        }
        assertArrayEquals(expected, checkpoint.convert(null));
    }

    @Test
    void aDownloaderIsAskedOnlyForWhatIsRead() throws Exception {
        var checkpoint = new TinyCheckpoint(temp, "gemma3-vision");
        checkpoint.useTokenizer("gemma");
        checkpoint.shard(name -> name.contains("vision_tower"));
        List<String> names = HfCheckpointFolder.list(checkpoint.folder);
        Path download = Files.createDirectory(temp.resolve("download"));
        assertEquals(
                List.of("config.json", "tokenizer.json", "model.safetensors.index.json"),
                ModelConverter.descriptionFiles(names));
        for (String name : ModelConverter.descriptionFiles(names)) {
            Files.copy(checkpoint.folder.resolve(name), download.resolve(name));
        }
        assertEquals(List.of("b.safetensors"), ModelConverter.weightFiles(download, names));
        Files.copy(checkpoint.folder.resolve("b.safetensors"), download.resolve("b.safetensors"));
        var left = new ArrayList<Long>();
        ModelConverter.convert(download, temp.resolve("out.gguf"), null, (done, total) -> left.add(total - done));
        assertArrayEquals(checkpoint.convert(null), Files.readAllBytes(temp.resolve("out.gguf")));
        assertEquals(left.size() - 1, left.indexOf(0L));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            mistral | 'sliding_window': null                                                   | 131072
            mistral | 'sliding_window': 4096                                                   | 4096
            qwen2   | 'sliding_window': 64, 'max_window_layers': 1                             | 1024
            qwen2   | 'sliding_window': 64, 'max_window_layers': 1, 'use_sliding_window': true | 64
            """)
    void contextEndsWhereResultsWouldDiffer(String name, String settings, int context) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, name);
        checkpoint.set("config.json", settings);
        try (ModelFile file = checkpoint.open(null)) {
            assertEquals(context, Architectures.config(file.header()).contextLength());
        }
    }

    @Test
    void anInterruptionKeepsTheOldFileAndLeavesNoOther() throws Exception {
        var checkpoint = new TinyCheckpoint(temp, "llama");
        Files.writeString(checkpoint.out, "old");
        Files.writeString(checkpoint.out.resolveSibling(".model.gguf.99999999.tmp"), "left by a killed process");
        try {
            assertThrows(
                    IOException.class,
                    () -> ModelConverter.convert(
                            checkpoint.folder,
                            checkpoint.out,
                            null,
                            (_, _) -> Thread.currentThread().interrupt()));
        } finally {
            Thread.interrupted();
        }
        assertEquals("old", Files.readString(checkpoint.out));
        assertEquals(List.of("model.gguf"), HfCheckpointFolder.list(checkpoint.out.getParent()));
    }
}
