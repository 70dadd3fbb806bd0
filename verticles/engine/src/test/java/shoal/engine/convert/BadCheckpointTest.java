package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.MalformedException;
import shoal.engine.make.FileType;

/** A checkpoint that cannot be converted is refused with its cause, and nothing is left behind. */
class BadCheckpointTest {
    private static final String NORM = "model.norm.weight";

    @TempDir
    private Path temp;

    private TinyCheckpoint checkpoint;

    @BeforeEach
    void writeCheckpoint() throws IOException {
        checkpoint = new TinyCheckpoint(temp, "mistral");
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            adapter_config.json adapter_model.safetensors | LoRA adapter
            config.json pytorch_model.bin                 | pickles
            config.json model-00001-of-00002.safetensors  | index.json is missing
            params.json consolidated.safetensors          | own layout
            quantize_config.json 4bit-128g.safetensors    | GPTQ
            model.safetensors                             | config.json is missing
            model.gguf                                    | needs no conversion
            README.md                                     | no model.safetensors
            """)
    void fileLists(String names, String cause) {
        assertCause(
                cause,
                assertThrows(
                        MalformedException.class, () -> ModelConverter.descriptionFiles(List.of(names.split(" ")))));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            config    | 'architectures': ['GPT2LMHeadModel']                | Gemma 2, Gemma 3, Gemma 4
            config    | 'architectures': ['Gemma3TextModel']                | Gemma3TextModel
            config    | 'architectures': null, 'model_type': 'bart'         | bart
            config    | 'quantization_config': {'quant_method': 'awq'}      | quantised with AWQ
            config    | 'quantization_config': {'quant_method': 'gptq'}     | quantised with GPTQ
            config    | 'quantization': {'bits': 4}                         | quantised with MLX
            config    | 'rope_scaling': {'type': 'longrope'}                | config.json: rope_scaling.type is
            config    | 'partial_rotary_factor': 0.5                        | partial_rotary_factor is 0.5
            config    | 'hidden_activation': 'relu'                         | only gelu_pytorch_tanh
            config    | 'query_pre_attn_scalar': 100                        | only 32
            config    | 'sliding_window_pattern': 2                         | only 6
            config    | 'layer_types': ['full_attention']                   | layer_types.0
            config    | 'num_key_value_heads': 3                            | a divisor
            config    | 'hidden_size': 'wide'                               | expected a whole number
            config    | 'vocab_size': 2000000000                            | 1..1048576
            config    | 'vocab_size': 100                                   | vocab_size in config.json is 100
            tokenizer | 'model': {'type': 'Unigram'}                        | only BPE
            tokenizer | 'model': {'vocab': {'a': 0}, 'merges': ['a b']}     | merge 'a b'
            tokenizer | 'model': {'vocab': {'a': 0, 'b': 0}, 'merges': []}  | two tokens
            tokenizer | 'normalizer': {'type': 'Lowercase'}                 | Lowercase
            tokenizer | 'pre_tokenizer': {'type': 'Whitespace'}             | byte-level BPE
            tokenizer | 'post_processor': {'type': 'BertProcessing'}        | BertProcessing
            """)
    void descriptionsAreRefusedWithoutWeights(String file, String members, String cause) throws IOException {
        checkpoint = new TinyCheckpoint(temp, "gemma3");
        checkpoint.useTokenizer("qwen");
        checkpoint.set(file + ".json", members);
        List<String> names = HfCheckpointFolder.list(checkpoint.folder);
        Files.delete(checkpoint.folder.resolve("model.safetensors"));
        assertCause(
                cause,
                assertThrows(MalformedException.class, () -> ModelConverter.weightFiles(checkpoint.folder, names)));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            'layer_types': ['attention', 'conv']                 | only attention layers
            'layer_types': ['attention']                         | num_local_experts is 4
            'layer_types': ['attention'], 'num_local_experts': 0 | only rope
            """)
    void granite4IsRefusedWhereItIsNoPlainDecoder(String members, String cause) throws IOException {
        checkpoint = new TinyCheckpoint(temp, "granitemoe");
        checkpoint.set(
                "config.json",
                "'architectures': ['GraniteMoeHybridForCausalLM'], 'shared_intermediate_size': 96, " + members);
        assertRefused(cause);
    }

    @Test
    void unknownAndMissingTokenizers() throws IOException {
        checkpoint.write(
                "tokenizer.json", checkpoint.useTokenizer("llama3").toString().replace("{1,3}", "{1,2}"));
        assertRefused("the pre-tokenizers of");
        Files.delete(checkpoint.folder.resolve("tokenizer.json"));
        Files.delete(checkpoint.folder.resolve("tokenizer.model"));
        assertRefused("no tokenizer.json");
    }

    @ParameterizedTest
    @ValueSource(
            strings = {"model.safetensors", "config.json", "tokenizer.json", "tokenizer.model", "chat_template.jinja"})
    void filesThatWereNotDownloaded(String name) throws IOException {
        checkpoint.write(name, "version https://git-lfs.github.com/spec/v1\noid sha256:00\nsize 12345\n");
        assertRefused(name + " is a Git LFS pointer");
        checkpoint.write(name, "");
        assertRefused(name);
        Files.delete(checkpoint.folder.resolve(name));
        Files.createSymbolicLink(checkpoint.folder.resolve(name), temp.resolve("gone"));
        assertRefused(name + " is a link to no file");
    }

    @ParameterizedTest
    @ValueSource(strings = {"model.safetensors", "config.json", "tokenizer.model"})
    void truncatedFiles(String name) throws IOException {
        byte[] whole = Files.readAllBytes(checkpoint.folder.resolve(name));
        for (int length : new int[] {1, 8, 100, whole.length / 2, whole.length - 1}) {
            Files.write(checkpoint.folder.resolve(name), Arrays.copyOf(whole, length));
            assertRefused(name);
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            shape        | [65]                         | does not fit
            shape        | [1073741824, 1073741824, 16] | does not fit
            shape        | [-64]                        | expected a whole number
            shape        | [2, 32]                      | config.json implies [64]
            data_offsets | [0, 256]                     | overlaps
            data_offsets | [9000000000, 9000000256]     | follows a gap
            data_offsets | [256, 0]                     | expected a whole number
            data_offsets | [0]                          | two offsets
            dtype        | 'F8_E4M3'                    | reads BF16, F16 and F32
            """)
    void headersThatLie(String key, String value, String cause) throws IOException {
        checkpoint.writeWeights(
                header -> header.withObjectProperty(NORM).set(key, TinyCheckpoint.JSON.readTree(value)));
        assertRefused(cause);
    }

    @ParameterizedTest
    @ValueSource(strings = {"../a.safetensors", "/a.safetensors", "..\\\\a.safetensors", "C:a.safetensors", "a.bin"})
    void indexNamesThatLeaveTheFolder(String part) throws IOException {
        checkpoint.shard(NORM::equals);
        Files.copy(checkpoint.folder.resolve("a.safetensors"), temp.resolve("a.safetensors"));
        checkpoint.set("model.safetensors.index.json", "'weight_map': {'x': 'b.safetensors', 'y': '" + part + "'}");
        assertRefused("not a safetensors file inside");
    }

    @Test
    void aFolderOfRawParts() throws IOException {
        Files.move(checkpoint.folder.resolve("model.safetensors"), checkpoint.folder.resolve("m.gguf.aa"));
        assertRefused("cat m.gguf.?? > m.gguf");
    }

    @Test
    void partsThatDoNotFitTogether() throws IOException {
        checkpoint.shard(NORM::equals);
        checkpoint.writeWeights("a.safetensors", List.of(NORM, "lm_head.weight"), _ -> {});
        assertRefused("lm_head.weight is in both");
        Files.delete(checkpoint.folder.resolve("a.safetensors"));
        assertRefused("a.safetensors is missing");
    }

    @Test
    void unknownAndMissingTensors() throws IOException {
        checkpoint.shapes.putArray("score.weight").add(64);
        checkpoint.writeWeights(_ -> {});
        assertRefused("score.weight, which is unknown");
        checkpoint.shapes.remove("lm_head.weight");
        checkpoint.writeWeights(_ -> {});
        assertRefused("lack the tensor lm_head.weight");
        checkpoint
                .shapes
                .putArray("model.layers.0.self_attn.q_proj.lora_A.weight")
                .add(64);
        checkpoint.writeWeights(_ -> {});
        assertRefused("LoRA");
    }

    @ParameterizedTest
    @CsvSource({"NaN, is damaged", "-Infinity, is damaged", "65520, F16 cannot hold"})
    void valuesThatCannotBeWritten(float value, String cause) throws IOException {
        Path file = checkpoint.folder.resolve("model.safetensors");
        ByteBuffer bytes = ByteBuffer.wrap(Files.readAllBytes(file)).order(ByteOrder.LITTLE_ENDIAN);
        Files.write(
                file, bytes.putFloat(Long.BYTES + (int) bytes.getLong(0), value).array());
        assertRefused(cause);
    }

    @Test
    void theOutputNeverReplacesAnInput() {
        Path weights = checkpoint.folder.resolve("model.safetensors");
        assertCause(
                "would replace",
                assertThrows(
                        MalformedException.class,
                        () -> ModelConverter.convert(checkpoint.folder, weights, null, (_, _) -> {})));
    }

    private void assertRefused(String cause) throws IOException {
        assertCause(cause, assertThrows(MalformedException.class, () -> checkpoint.convert(FileType.F16)));
        assertEquals(List.of(), HfCheckpointFolder.list(checkpoint.out.getParent()));
    }

    private static void assertCause(String cause, Exception refusal) {
        assertTrue(refusal.getMessage().contains(cause), refusal.getMessage());
        assertEquals(1, refusal.getMessage().lines().count());
    }
}
