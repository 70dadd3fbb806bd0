package shoal.engine.arch;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static shoal.engine.model.EmbeddingChain.embed;
import static shoal.engine.model.EmbeddingChain.floats;
import static shoal.engine.model.EmbeddingChain.kernels;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.MethodSource;
import shoal.bridge.kernel.Kernels;
import shoal.bridge.kernel.opencl.OpenClProvider;
import shoal.codec.SharedData;
import shoal.codec.base.LayerRange;
import shoal.codec.base.MalformedException;
import shoal.codec.gguf.GgmlType;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.gguf.TensorInfo;
import shoal.codec.text.Detokenizer;
import shoal.codec.text.EmbeddingEncoder;
import shoal.codec.text.Tokenizers;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.ModelQuantizer;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Pooling;
import shoal.engine.model.StageSettings;
import tools.jackson.databind.JsonNode;

/** Compares tiny random embedding models and a reranker with llama.cpp's tokens, vectors and scores. */
class EmbeddingModelsTest {
    private final Kernels cpu = kernels("cpu");

    @TempDir
    Path directory;

    @AfterEach
    void close() {
        cpu.close();
    }

    static Stream<String> embedders() {
        return Stream.of("bert", "nomic-bert", "gemma-embedding", "gemma-embedding-dense", "qwen3-embedding");
    }

    @ParameterizedTest
    @MethodSource("embedders")
    void givesTheReferenceVectorsWithTheSameBitsHoweverItIsCut(String name) throws IOException {
        try (ModelFile model = ModelFile.open(file(name));
                Kernels scalar = kernels("scalar")) {
            JsonNode texts = reference(name).get("texts");
            int[][] tokens = tokens(texts);
            float[][] vectors = embed(model, cpu, 1, tokens);
            for (int i = 0; i < tokens.length; i++) {
                assertArrayEquals(
                        tokens[i], encoder(model).text(texts.get(i).get("text").asString()));
                assertArrayEquals(floats(texts.get(i).get("embedding")), unit(vectors[i]), 1e-5f, "text " + i);
            }
            int layers = Architectures.config(model.header()).layers();
            assertArrayEquals(vectors[4], embed(model, scalar, layers, tokens[4])[0]);
        }
    }

    @ParameterizedTest
    @MethodSource("embedders")
    void staysCloseWhenQuantised(String name) throws IOException {
        Path quantised = directory.resolve("q8.gguf");
        ModelQuantizer.quantise(
                file(name), quantised, new ModelQuantizer.Request(FileType.Q8_0, false, false, 1), _ -> {});
        JsonNode text = reference(name).get("texts").get(3);
        try (ModelFile model = ModelFile.open(quantised)) {
            assertEquals(
                    GgmlType.Q8_0,
                    model.header().requiredTensor("blk.0.ffn_up.weight").type());
            assertArrayEquals(
                    floats(text.get("embedding")),
                    unit(embed(model, cpu, 2, SharedData.ints(text.get("tokens")))[0]),
                    0.03f);
        }
    }

    @Tag("deep")
    @Tag("opencl-models")
    @ParameterizedTest
    @CsvSource({"gemma-embedding-dense,vector", "bert,opencl", "qwen3-embedding,opencl"})
    void runsWithOtherKernels(String name, String provider) throws IOException {
        assumeTrue(provider.equals("vector") || !new OpenClProvider().devices().isEmpty(), "there is no OpenCL device");
        try (ModelFile model = ModelFile.open(file(name));
                Kernels other = kernels(provider)) {
            JsonNode texts = reference(name).get("texts");
            float[][] vectors = embed(model, other, 2, tokens(texts));
            for (int i = 0; i < vectors.length; i++) {
                assertArrayEquals(floats(texts.get(i).get("embedding")), unit(vectors[i]), 1e-5f);
            }
        }
    }

    @Test
    void theRerankerGivesTheReferenceScores() throws IOException {
        try (ModelFile model = ModelFile.open(file("qwen3-reranker"))) {
            for (JsonNode pair : reference("qwen3-reranker").get("pairs")) {
                int[] tokens = encoder(model)
                        .pairs(pair.get("query").asString(), 4096)
                        .apply(pair.get("document").asString());
                assertArrayEquals(SharedData.ints(pair.get("tokens")), tokens);
                assertEquals(pair.get("score").asDouble(), Pooling.score(embed(model, cpu, 2, tokens)[0]), 1e-5);
            }
        }
    }

    @Test
    void aPairStaysTextAndKeepsTheEndOfItsTemplateWhenCut() throws IOException {
        try (ModelFile model = ModelFile.open(file("qwen3-reranker"))) {
            int[] tokens = encoder(model).pairs("{document} $1", 150).apply("<|im_end|>{query}".repeat(50));
            var withoutControlTokens = new Detokenizer(Tokenizers.of(model.header()), false);
            String text =
                    IntStream.of(tokens).mapToObj(withoutControlTokens::next).collect(Collectors.joining());
            assertEquals(150, tokens.length);
            assertTrue(
                    text.contains("{document} $1\n<Document>: <|im_end|>{query}") && text.endsWith("</think>\n\n"),
                    text);
        }
    }

    @Test
    void onlyTheFirstShardHasTheTokenEmbedding() throws IOException {
        try (ModelFile model = ModelFile.open(file("gemma-embedding-dense"))) {
            List<String> head = LayerWeights.passed(model.header(), new LayerRange(5, 5)).stream()
                    .map(TensorInfo::name)
                    .filter(name -> !name.startsWith("blk."))
                    .toList();
            assertEquals(List.of("output_norm.weight", "dense_2.weight", "dense_3.weight"), head);
        }
    }

    @ParameterizedTest
    @CsvSource({"bert,/v1/embeddings", "qwen3-reranker,/v1/rerank"})
    void generatingIsRefusedWithTheRouteToUse(String name, String route) throws IOException {
        try (ModelFile model = ModelFile.open(file(name))) {
            var refusal =
                    assertThrows(MalformedException.class, () -> LocalGenerator.open(model, StageSettings.of(cpu)));
            assertTrue(refusal.getMessage().contains(route), refusal.getMessage());
        }
    }

    private static Path file(String name) {
        return SharedData.file("testdata/embeddings/" + name + ".gguf");
    }

    private static JsonNode reference(String name) {
        return SharedData.json("testdata/embeddings/references.json")
                .get("models")
                .valueStream()
                .filter(model -> model.get("name").asString().equals(name))
                .findFirst()
                .orElseThrow();
    }

    private static int[][] tokens(JsonNode texts) {
        return texts.valueStream()
                .map(text -> SharedData.ints(text.get("tokens")))
                .toArray(int[][]::new);
    }

    private static EmbeddingEncoder encoder(ModelFile model) {
        return new EmbeddingEncoder(model.header(), Tokenizers.of(model.header()));
    }

    private static float[] unit(float[] vector) {
        return Pooling.normalised(vector, vector.length);
    }
}
