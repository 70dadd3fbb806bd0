package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.SequenceMemory;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.Gguf;
import shoal.codec.text.ChatTemplate;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.generate.HeaderCheck;
import shoal.engine.make.FileType;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.OverlaidModel;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TensorSource;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Adapters that PEFT has trained and saved give PEFT's logits, and nothing in their folders is passed over in silence. */
class AdapterConverterTest {
    private static final JsonNode REFERENCES = TinyCheckpoint.json("adapters.json");
    private static final JsonNode BASES =
            TinyCheckpoint.json("checkpoints.json").setAll(TinyCheckpoint.json("hybrid.json"));

    @TempDir
    private Path temp;

    private final List<String> notes = new ArrayList<>();

    /** Only its folder is used. */
    private TinyCheckpoint savedByPeft(String name) throws IOException {
        var adapter = new TinyCheckpoint(temp, "llama");
        for (String file : HfCheckpointFolder.list(adapter.folder)) {
            Files.delete(adapter.folder.resolve(file));
        }
        for (String file : AdapterConverter.FILES) {
            Files.write(adapter.folder.resolve(file), TinyCheckpoint.resource("adapters/" + name + "/" + file));
        }
        return adapter;
    }

    private <T> T with(String base, TinyCheckpoint adapter, Function<TensorSource, T> use) throws IOException {
        try (ModelFile file = new TinyCheckpoint(temp, BASES.get(base)).open(FileType.F32)) {
            AdapterConverter.convert(adapter.folder, file.header(), adapter.out, notes::add);
            HeaderCheck.require(file, List.of(adapter.out));
            return use.apply(OverlaidModel.of(file, List.of(adapter.out)));
        }
    }

    private static float[] logits(TensorSource model) {
        KernelSettings settings = KernelSettings.defaults();
        try (Kernels kernels = KernelChoice.of(settings).provider().open(settings);
                Stage stage = Architectures.open(
                        model, Architectures.config(model.header()).allLayers(), StageSettings.of(kernels));
                SequenceMemory sequence = stage.openSequence()) {
            float[] logits = new float[stage.outputWidth()];
            stage.run(
                    Batch.ofTokens(sequence, 0, TinyCheckpoint.ints(REFERENCES.get("prompt")), Batch.Wanted.LAST),
                    MemorySegment.ofArray(logits));
            assertEquals(List.of(), stage.passedOver());
            return logits;
        }
    }

    @ParameterizedTest
    @CsvSource({
        "qwen35, are still zero",
        "qwen35moe,",
        "gemma4-e2b,",
        "qwen2,",
        "llama, embed_tokens and lm_head was not trained"
    })
    void logitsEqualThoseOfPeft(String name, String note) throws IOException {
        float[] logits = with(name, savedByPeft(name), AdapterConverterTest::logits);
        for (int id = 0; id < REFERENCES.get(name).size(); id++) {
            assertEquals(REFERENCES.get(name).get(id).asDouble(), logits[id], 2e-4, "token " + id);
        }
        assertTrue(note == null ? notes.isEmpty() : notes.toString().contains(note), notes::toString);
    }

    @Test
    void mlxSavesTheSameFactorsTransposed() throws IOException {
        TinyCheckpoint adapter = savedByPeft("gemma4-e2b");
        float[] expected = with("gemma4-e2b", adapter, AdapterConverterTest::logits);
        Path ofPeft = adapter.folder.resolve("adapter_model.safetensors");
        ObjectNode header = TinyCheckpoint.JSON.createObjectNode();
        ByteBuffer data = ByteBuffer.allocate(1 << 16).order(ByteOrder.LITTLE_ENDIAN);
        try (var stored = new Safetensors()) {
            stored.open(ofPeft);
            for (Safetensors.Tensor tensor : stored.tensors()) {
                int rows = tensor.shape().getFirst().intValue();
                int columns = tensor.shape().getLast().intValue();
                float[] values = new float[rows * columns];
                tensor.read(0, values.length, values, 0);
                ObjectNode entry = header.putObject(tensor.name()
                                .replaceAll("base_model.model.|.weight", "")
                                .toLowerCase(Locale.ROOT))
                        .put("dtype", "F32");
                entry.putArray("shape").add(columns).add(rows);
                entry.putArray("data_offsets").add(data.position()).add(data.position() + 4 * values.length);
                IntStream.range(0, values.length).forEach(i -> data.putFloat(values[i % rows * columns + i / rows]));
            }
        }
        byte[] json = TinyCheckpoint.JSON.writeValueAsBytes(header);
        Files.delete(ofPeft);
        Files.write(
                adapter.folder.resolve("adapters.safetensors"),
                ByteBuffer.allocate(8 + json.length + data.position())
                        .order(ByteOrder.LITTLE_ENDIAN)
                        .putLong(json.length)
                        .put(json)
                        .put(data.flip())
                        .array());
        adapter.write("adapter_config.json", "{\"iters\": 100, \"lora_parameters\": {\"rank\": 2, \"scale\": 2.0}}");

        assertArrayEquals(expected, with("gemma4-e2b", adapter, AdapterConverterTest::logits));
    }

    @Test
    void theFilesBesideItAreUsedOrNamed() throws IOException {
        TinyCheckpoint adapter = savedByPeft("qwen2");
        adapter.write("chat_template.jinja", "### {{ messages[0].content }}");
        adapter.set(
                "tokenizer_config.json", "'eos_token': '<s>', 'added_tokens_decoder': {'9999': {'content': '[PAD]'}}");
        adapter.set("generation_config.json", "'top_k': 7, 'suppress_tokens': [9]");
        adapter.write("optimizer.pt", "");
        adapter.write("prompt.txt", "");

        Gguf header = with("qwen2", adapter, TensorSource::header);

        assertEquals("### {{ messages[0].content }}", ChatTemplate.of(header).source());
        assertEquals(7, header.requiredInt("general.sampling.top_k"));
        assertTrue(Tokenizers.of(header).endOfGeneration().contains(1));
        assertEquals(Set.of(9), Tokenizers.of(header).suppressed());
        assertTrue(
                notes.toString().matches(".*template is used.*sampling.*\\[PAD].*end with <s>.*not used: prompt.txt]"),
                notes::toString);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
        adapter_config.json     | 'use_dora': true                       | use_dora
        adapter_config.json     | 'later_config': {'a': 1}               | later_config
        adapter_config.json     | 'init_lora_weights': 'astra'           | astra
        adapter_config.json     | 'alpha_pattern': {'(a+)+b': 1}         | (a+)+b
        non_lora_trainables.bin | ""                                     | non_lora_trainables.bin
        tokenizer_config.json   | 'chat_template': '{% if %}'            | template cannot be read
        tokenizer_config.json   | 'eos_token': '<new>', 'added_tokens_decoder': {'999': {'content': '<new>'}} | <new>
        """)
    void aFileThatCannotBeAppliedIsRefusedByName(String file, String members, String cause) throws IOException {
        TinyCheckpoint adapter = savedByPeft("qwen2");
        adapter.set(file, members);
        assertRefused(adapter, cause);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "visual.blocks.0.attn.qkv.lora_B.weight",
                "lm_head.weight",
                "layers.0.input_layernorm.weight",
                "layers.0.mlp.experts.0.up_proj.lora_B.weight",
                "score.weight"
            })
    void soIsATensor(String name) throws IOException {
        TinyCheckpoint adapter = savedByPeft("qwen2");
        adapter.set("adapter_config.json", "'modules_to_save': ['lm_head']");
        adapter.shapes.putArray(name).add(32).add(2);
        adapter.writeWeights("adapter_model.safetensors", List.of(name), _ -> {});
        assertRefused(adapter, "has trained " + name);
    }

    private void assertRefused(TinyCheckpoint adapter, String cause) {
        String refusal = assertThrows(MalformedException.class, () -> with("qwen2", adapter, TensorSource::header))
                .getMessage();
        assertTrue(refusal.contains(cause), refusal);
    }
}
