package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.foreign.MemorySegment;
import java.nio.file.Path;
import java.util.List;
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
import shoal.engine.arch.Architectures;
import shoal.engine.make.FileType;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Converted checkpoints of Qwen 3.5 and Gemma 4 compute transformers' logits. */
class HybridCheckpointTest {
    private static final JsonNode REFERENCES = TinyCheckpoint.json("hybrid.json");

    @TempDir
    private Path temp;

    @ParameterizedTest
    @ValueSource(strings = {"qwen35", "qwen35moe", "gemma4-e2b", "gemma4-moe", "gemma4-dense"})
    void logitsEqualThoseOfTransformers(String name) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, REFERENCES.get(name));
        JsonNode expected = checkpoint.reference.get("logits");
        KernelSettings settings = KernelSettings.defaults();
        for (String form : List.of("config", "saved_config")) {
            checkpoint.write("config.json", checkpoint.reference.get(form).toString());
            try (Kernels kernels = KernelChoice.of(settings).provider().open(settings);
                    ModelFile file = checkpoint.open(null);
                    Stage stage = Architectures.open(
                            file, Architectures.config(file.header()).allLayers(), StageSettings.of(kernels));
                    SequenceMemory sequence = stage.openSequence()) {
                float[] logits = new float[stage.outputWidth()];
                stage.run(
                        Batch.ofTokens(
                                sequence,
                                0,
                                TinyCheckpoint.ints(checkpoint.reference.get("prompt")),
                                Batch.Wanted.LAST),
                        MemorySegment.ofArray(logits));
                for (int id = 0; id < expected.size(); id++) {
                    assertEquals(expected.get(id).asDouble(), logits[id], 1e-4, form + ", token " + id);
                }
                assertEquals(name.equals("qwen35"), stage.draftBlock() != null);
                assertEquals(List.of(), stage.passedOver());
            }
        }
    }

    @Test
    void knowsTheWordPatternOfQwen35() throws Exception {
        var checkpoint = new TinyCheckpoint(temp, REFERENCES.get("qwen35"));
        ObjectNode tokenizer = checkpoint.useTokenizer("qwen");
        tokenizer
                .withObject("/pre_tokenizer/pretokenizers/0/pattern")
                .put(
                        "Regex",
                        "(?i:'s|'t|'re|'ve|'m|'ll|'d)|[^\\r\\n\\p{L}\\p{N}]?[\\p{L}\\p{M}]+|\\p{N}"
                                + "| ?[^\\s\\p{L}\\p{M}\\p{N}]+[\\r\\n]*|\\s*[\\r\\n]+|\\s+(?!\\S)|\\s+");
        checkpoint.write("tokenizer.json", tokenizer.toString());
        try (ModelFile file = checkpoint.open(FileType.Q8_0)) {
            assertEquals("qwen35", file.header().text("tokenizer.ggml.pre"));
        }
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            value = {
                "qwen35moe | 'layer_types': ['mamba', 'full_attention'] | linear_attention and full_attention",
                "qwen35moe | 'num_experts': 4 | lack the tensor layers.0.mlp.experts.3",
                "gemma4-moe | 'use_bidirectional_attention': 'all' | only causal attention",
                "gemma4-moe | 'quantization_config': {'quant_method': 'fp8'} | already quantised with FP8"
            })
    void refusesWhatWouldNotRunAsPublished(String name, String setting, String reason) throws Exception {
        var checkpoint = new TinyCheckpoint(temp, REFERENCES.get(name));
        checkpoint.set("config.json", setting);
        String message = assertThrows(MalformedException.class, () -> checkpoint.convert(null))
                .getMessage();
        assertTrue(message.contains(reason), message);
    }
}
