package shoal.engine.convert;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.engine.model.EmbeddingChain.embed;
import static shoal.engine.model.EmbeddingChain.floats;
import static shoal.engine.model.EmbeddingChain.kernels;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.MalformedException;
import shoal.codec.text.EmbeddingEncoder;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Pooling;
import tools.jackson.databind.JsonNode;

/** Converts the tiny checkpoints of convert/embeddings.json, and compares their results with those of sentence-transformers. */
class EmbeddingCheckpointTest {
    private static final JsonNode REFERENCES = TinyCheckpoint.json("embeddings.json");

    @TempDir
    Path directory;

    @ParameterizedTest
    @ValueSource(strings = {"bert-mean", "bert-cls", "qwen3-last"})
    void givesTheSameTokensAndVectors(String name) throws IOException {
        try (ModelFile model = checkpoint(name).open(null);
                Kernels cpu = kernels("cpu")) {
            var encoder = new EmbeddingEncoder(model.header(), Tokenizers.of(model.header()));
            for (JsonNode expected : REFERENCES.get(name).get("cases")) {
                String text = expected.get("text").asString();
                int[] tokens = encoder.truncate(
                        encoder.text(text),
                        Architectures.pooling(model.header()).truncateAt());
                assertArrayEquals(TinyCheckpoint.ints(expected.get("tokens")), tokens, text);
                assertArrayEquals(
                        floats(expected.get("start")), Arrays.copyOf(embed(model, cpu, 2, tokens)[0], 8), 1e-5f, text);
            }
        }
    }

    @Test
    void aCrossEncoderGivesTheSameScores() throws IOException {
        try (ModelFile model = checkpoint("bert-rank").open(null);
                Kernels cpu = kernels("cpu")) {
            var encoder = new EmbeddingEncoder(model.header(), Tokenizers.of(model.header()));
            int limit = Architectures.pooling(model.header()).truncateAt();
            JsonNode pairs = REFERENCES.get("bert-rank").get("cases");
            float[][] logits = embed(
                    model,
                    cpu,
                    2,
                    pairs.valueStream()
                            .map(pair -> encoder.pairs(pair.get("query").asString(), limit)
                                    .apply(pair.get("document").asString()))
                            .toArray(int[][]::new));
            for (int i = 0; i < logits.length; i++) {
                assertEquals(pairs.get(i).get("score").asDouble(), Pooling.score(logits[i]), 1e-5, "pair " + i);
            }
        }
    }

    @Test
    void theFilesOfOlderReleasesGiveTheSameBytes() throws IOException {
        TinyCheckpoint older = checkpoint("bert-cls");
        byte[] expected = older.convert(null);
        Files.delete(older.folder.resolve("tokenizer.json"));
        older.write(
                "vocab.txt",
                "\uFEFF"
                        + String.join(
                                "\r\n",
                                older.reference
                                        .at("/files/tokenizer.json/model/vocab")
                                        .propertyNames()) + "\r\n\r\n");
        older.write("1_Pooling/config.json", "{\"pooling_mode_cls_token\": true, \"pooling_mode_mean_tokens\": false}");
        older.set("tokenizer_config.json", "'model_max_length': 1e30");
        older.set("sentence_bert_config.json", "'max_seq_length': 80");
        assertArrayEquals(expected, older.convert(null));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            bert-mean | 1_Pooling/config.json | 'pooling_mode': 'max'                     | the pooling [max]
            bert-mean | config.json           | 'hidden_act': 'relu'                      | only GELU
            bert-mean | config.json           | 'position_embedding_type': 'relative_key' | only absolute
            bert-mean | tokenizer.json        | 'model': {'type': 'Unigram'}              | Unigram tokenizer
            bert-rank | config.json           | 'id2label': {'0': 'a', '1': 'b'}          | several labels
            """)
    void refusesWhatItWouldComputeDifferently(String name, String file, String members, String cause)
            throws IOException {
        TinyCheckpoint checkpoint = checkpoint(name);
        checkpoint.set(file, members);
        assertRefused(checkpoint, cause);
    }

    @ParameterizedTest
    @ValueSource(strings = {"bert-cls", "qwen3-last"})
    void refusesAMissingOrUnknownModule(String name) throws IOException {
        TinyCheckpoint checkpoint = checkpoint(name);
        Files.delete(checkpoint.folder.resolve("1_Pooling/config.json"));
        assertRefused(checkpoint, "1_Pooling/config.json is missing");
        checkpoint = checkpoint(name);
        checkpoint.write("modules.json", "[{\"type\": \"sentence_transformers.models.Dense\"}]");
        assertRefused(checkpoint, "Dense");
    }

    private static void assertRefused(TinyCheckpoint checkpoint, String cause) {
        String message = assertThrows(MalformedException.class, () -> checkpoint.convert(null))
                .getMessage();
        assertTrue(message.contains(cause), message);
    }

    private TinyCheckpoint checkpoint(String name) throws IOException {
        var checkpoint = new TinyCheckpoint(directory, REFERENCES.get(name));
        Files.delete(checkpoint.folder.resolve("tokenizer.model"));
        for (var file : checkpoint.reference.get("files").properties()) {
            Files.createDirectories(checkpoint.folder.resolve(file.getKey()).getParent());
            checkpoint.write(file.getKey(), file.getValue().toString());
        }
        return checkpoint;
    }
}
