package shoal.verticles.api.embeddings;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.JSON;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.bytes;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.numbers;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.unit;

import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.LayerRange;
import shoal.codec.text.EmbeddingEncoder;
import shoal.codec.text.Tokenizers;
import shoal.engine.arch.Architectures;
import shoal.engine.model.Batch;
import shoal.engine.model.ModelFile;
import shoal.engine.model.Pooling;
import shoal.engine.model.Stage;
import shoal.engine.model.StageSettings;
import shoal.engine.model.TextBatches;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** Asks a swarm with an encoder and a reranker over HTTP, and compares with llama.cpp's results. */
@Timeout(180)
@TestMethodOrder(MethodOrderer.OrderAnnotation.class)
class EmbeddingRoutesTest {
    private static final String RERANKER = "qwen3-reranker";

    private static Path data;
    private static EmbeddingSwarm swarm;
    private static JsonNode texts;

    @BeforeAll
    @Timeout(180)
    static void start(@TempDir Path directory) throws Exception {
        swarm = new EmbeddingSwarm(directory);
        String shared =
                System.getenv().getOrDefault("SHOAL_SHARED", System.getProperty("shoal.repository") + "/../shared");
        data = Path.of(shared, "testdata/embeddings");
        assumeTrue(Files.isDirectory(data), data + " is missing; set SHOAL_SHARED");
        texts = reference("bert").get("texts");
        swarm.serve(data.resolve("bert.gguf"), data.resolve(RERANKER + ".gguf"));
    }

    @AfterAll
    static void close() {
        swarm.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"text", "tokens"})
    void listsAndSingleInputsGiveTheReferenceVectors(String form) throws Exception {
        JsonNode answer = swarm.post("/v1/embeddings", Map.of("input", texts.findValues(form)), 200);
        for (int i = 0; i < texts.size(); i++) {
            assertEquals(i, answer.get("data").get(i).get("index").asInt());
            assertArrayEquals(expected(i), numbers(answer.get("data").get(i).get("embedding")), 1e-5);
        }
        assertEquals(
                texts.findValues("tokens").stream().mapToInt(JsonNode::size).sum(),
                answer.at("/usage/total_tokens").asInt());
        JsonNode single =
                swarm.post("/v1/embeddings", Map.of("input", texts.get(3).get(form)), 200);
        assertEquals(answer.at("/data/3/embedding"), single.at("/data/0/embedding"));
    }

    @Test
    void base64HoldsTheShortenedVectorAtLengthOne() throws Exception {
        ByteBuffer floats =
                bytes(swarm.post("/v1/embeddings", "{'input':'a','dimensions':5,'encoding_format':'base64'}", 200)
                        .at("/data/0/embedding"));
        double[] found = IntStream.range(0, floats.limit() / 4)
                .mapToDouble(i -> floats.getFloat(4 * i))
                .toArray();
        assertArrayEquals(unit(Arrays.copyOf(expected(1), 5)), found, 1e-5);
    }

    @Test
    void ollamasRoutesAnswerAndTellTheCapability() throws Exception {
        assertArrayEquals(
                expected(1),
                numbers(swarm.post("/api/embed", "{'input':['a']}", 200).at("/embeddings/0")),
                1e-5);
        double[] pooled = Arrays.stream(expected(1))
                .map(x -> x * texts.get(1).get("length").asDouble())
                .toArray();
        assertArrayEquals(
                pooled,
                numbers(swarm.post("/api/embeddings", "{'prompt':'a'}", 200).get("embedding")),
                1e-4);
        assertEquals("[]", swarm.post("/api/embed", "{}", 200).get("embeddings").toString());
        assertEquals(
                "[[\"embedding\"], [\"rerank\"]]",
                swarm.get("/v1/models").get("data").findValues("capabilities").toString());
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    void aTextPastTheLimitIsCutOrRefusedAsTheRouteSays() throws Exception {
        String tooLong = "a ".repeat(255);
        JsonNode fitting = swarm.post("/v1/embeddings", Map.of("input", "a ".repeat(254)), 200);
        var cut = (ObjectNode) swarm.post("/v1/embeddings", Map.of("input", tooLong, "truncate", true), 200);
        assertTrue(cut.remove("warnings").toString().contains("input 0 (counted from 0) was cut to 256 tokens"));
        assertEquals(fitting, cut);
        assertEquals(
                fitting.at("/data/0/embedding"),
                swarm.post("/api/embed", Map.of("input", tooLong), 200).at("/embeddings/0"));
        assertEquals(
                "context_length_exceeded",
                swarm.post("/v1/embeddings", Map.of("input", List.of(tooLong, "a")), 400)
                        .at("/error/code")
                        .asString());
        assertTrue(swarm.post("/api/embed", Map.of("input", tooLong, "truncate", false), 400)
                .get("error")
                .asString()
                .contains("257"));
    }

    @Test
    void aDocumentPastTheLimitIsRankedOnlyOnRequest() throws Exception {
        var request = new HashMap<String, Object>(
                Map.of("model", RERANKER, "query", "q", "documents", List.of("a b ".repeat(10_000))));
        String refusal = swarm.post("/v1/rerank", request, 400).toString();
        assertTrue(refusal.contains("context_length_exceeded") && refusal.contains("truncate: true"), refusal);
        request.put("truncate_prompt_tokens", 1000);
        assertEquals(
                "truncated",
                swarm.post("/v1/rerank", request, 200).at("/warnings/0/code").asString());
    }

    @Test
    void anotherCoordinatorRanksTheBestDocumentsFirst() throws Exception {
        JsonNode pairs = reference(RERANKER).get("pairs");
        List<JsonNode> best = pairs.valueStream()
                .sorted(Comparator.comparing(pair -> -pair.get("score").asDouble()))
                .toList();
        JsonNode results = swarm.post(
                        "/v1/rerank",
                        Map.of(
                                "model",
                                RERANKER,
                                "query",
                                pairs.get(0).get("query"),
                                "documents",
                                pairs.findValues("document"),
                                "top_n",
                                3,
                                "return_documents",
                                true),
                        200)
                .get("results");
        assertEquals(3, results.size());
        for (int i = 0; i < 3; i++) {
            assertEquals(best.get(i), pairs.get(results.get(i).get("index").asInt()));
            assertEquals(best.get(i).get("document"), results.get(i).at("/document/text"));
            assertEquals(
                    best.get(i).get("score").asDouble(),
                    results.get(i).get("relevance_score").asDouble(),
                    2e-3);
        }
    }

    @Test
    void aDocumentThatTravelsInPartsGetsTheScoreOfOnePiece() throws Exception {
        String document = texts.get(7).get("text").asString().repeat(5);
        JsonNode answer = swarm.post(
                "/v1/rerank",
                Map.of("model", RERANKER, "query", "q", "documents", List.of(Map.of("text", document))),
                200);
        try (ModelFile file = ModelFile.open(data.resolve(RERANKER + ".gguf"));
                Kernels cpu = KernelChoice.open(new KernelSettings("cpu", 1)).kernels();
                Stage stage =
                        Architectures.open(file, new LayerRange(0, 1), new StageSettings(cpu, 4096, CacheType.F16));
                var batches = new TextBatches(stage)) {
            int[] tokens = new EmbeddingEncoder(file.header(), Tokenizers.of(file.header()))
                    .pairs("q", 4096)
                    .apply(document);
            float[] logits = new float[2];
            batches.run(List.of(tokens.length), new Batch.Input.Tokens(tokens), MemorySegment.ofArray(logits));
            assertTrue(tokens.length > 1024);
            assertEquals(Pooling.score(logits), (float)
                    answer.at("/results/0/relevance_score").asDouble());
        }
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', quoteCharacter = '"', textBlock = """
            /v1/embeddings       | {}                                                     | input is missing
            /v1/embeddings       | {'input':[]}                                           | empty list
            /v1/embeddings       | {'input':['a',null]}                                   | input[1] is null
            /v1/embeddings       | {'input':[[]]}                                         | has no tokens
            /v1/embeddings       | {'input':[99999]}                                      | not in the vocabulary
            /v1/embeddings       | {'input':[[64,65]]}                                    | check_embedding_ctx_length
            /v1/embeddings       | {'input':'a','dimensions':33}                          | 1..32
            /v1/embeddings       | {'input':'a','encoding_format':'int8'}                 | float and base64
            /v1/embeddings       | {'input':'a','model':'qwen3-reranker'}                 | ask for the model 'bert
            /api/embeddings      | {'input':'a'}                                          | /api/embed takes input
            /v1/rerank           | {'query':'a','documents':['a']}                        | is no reranker
            /v1/rerank           | {'query':'a','documents':[1],'model':'qwen3-reranker'} | documents[0] is 1
            /v1/completions      | {'prompt':'a'}                                         | /v1/embeddings
            /v1/chat/completions | {'messages':[{'role':'user','content':'a'}]}           | /v1/embeddings
            """)
    void aRefusalNamesItsCause(String path, String body, String cause) throws Exception {
        String error = swarm.post(path, body, 400).toString();
        assertTrue(error.contains(cause), error);
    }

    @Test
    @Tag("deep")
    @Tag("serving")
    @Order(Integer.MAX_VALUE)
    void aRequestOutlivesItsNodes() throws Exception {
        List<JsonNode> inputs = IntStream.range(0, 2048)
                .mapToObj(i -> texts.get(i % 3).get("tokens"))
                .toList();
        try (ExecutorService client = Executors.newSingleThreadExecutor()) {
            var answer = client.submit(() -> swarm.post("/api/embed", Map.of("input", inputs), 200));
            while (!answer.isDone()
                    && swarm.get("/v1/shoal/nodes").get("generations").asInt() == 0) {
                Thread.onSpinWait();
            }
            swarm.replaceNodes();
            for (int i = 0; i < inputs.size(); i++) {
                assertArrayEquals(
                        expected(i % 3), numbers(answer.get().get("embeddings").get(i)), 1e-5);
            }
        }
    }

    private static double[] expected(int text) {
        return numbers(texts.get(text).get("embedding"));
    }

    private static JsonNode reference(String name) {
        return JSON.readTree(data.resolve("references.json"))
                .get("models")
                .valueStream()
                .filter(model -> model.get("name").asString().equals(name))
                .findFirst()
                .orElseThrow();
    }
}
