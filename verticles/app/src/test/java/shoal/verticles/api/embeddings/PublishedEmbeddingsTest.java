package shoal.verticles.api.embeddings;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeFalse;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.JSON;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.bytes;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.numbers;
import static shoal.verticles.api.embeddings.EmbeddingSwarm.unit;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubUnavailableException;
import shoal.verticles.web.HttpStatusException;
import tools.jackson.databind.JsonNode;

/** Serves published models by their names, and compares with what sentence-transformers gives (embeddings/make.py). */
@Timeout(900)
@Tag("deep")
@Tag("trained")
class PublishedEmbeddingsTest {
    private static final String MINI = "sentence-transformers/all-MiniLM-L6-v2";
    private static final String E5 = "intfloat/e5-small-v2";
    private static final String CROSS = "cross-encoder/ms-marco-MiniLM-L6-v2";

    private final JsonNode references =
            JSON.readTree(PublishedEmbeddingsTest.class.getResourceAsStream("/embeddings/published.json"));

    @Test
    void vectorsScoresAndOrderAreThePublishers(@TempDir Path directory) throws Exception {
        try (var swarm = new EmbeddingSwarm(directory)) {
            swarm.serve(resolve(MINI), resolve(E5), resolve(CROSS), resolve(MINI + ":Q8_0"));
            assertCosines(swarm, MINI, "", 0.99999);
            assertCosines(swarm, E5, "", 0.99999);
            assertCosines(swarm, MINI, ":Q8_0", 0.997);
            JsonNode results = swarm.post(
                            "/v1/rerank",
                            Map.of(
                                    "model",
                                    CROSS,
                                    "query",
                                    references.get("query"),
                                    "documents",
                                    references.get("texts"),
                                    "truncate",
                                    true),
                            200)
                    .get("results");
            assertEquals(references.get(CROSS).findValues("index"), results.findValues("index"));
            for (int i = 0; i < results.size(); i++) {
                assertEquals(
                        references.get(CROSS).get(i).get("score").asDouble(),
                        results.get(i).get("relevance_score").asDouble(),
                        1e-4);
            }
        }
    }

    private void assertCosines(EmbeddingSwarm swarm, String name, String type, double least) throws Exception {
        JsonNode data = swarm.post(
                        "/v1/embeddings",
                        Map.of("model", name + type, "input", references.get("texts"), "truncate", true),
                        200)
                .get("data");
        for (int i = 0; i < references.get(name).size(); i++) {
            ByteBuffer halves = bytes(references.get(name).get(i));
            double[] expected = unit(IntStream.range(0, halves.limit() / 2)
                    .mapToDouble(c -> Float.float16ToFloat(halves.getShort(2 * c)))
                    .toArray());
            double[] found = unit(numbers(data.get(i).get("embedding")));
            double cosine = IntStream.range(0, expected.length)
                    .mapToDouble(c -> expected[c] * found[c])
                    .sum();
            assertTrue(cosine >= least, name + type + ", text " + i + ": " + cosine);
        }
    }

    private static Path resolve(String name) throws IOException {
        try {
            return Models.resolve("hf.co/" + name, Environment.ofProcess());
        } catch (IOException failure) {
            assumeFalse(
                    failure instanceof HubUnavailableException || failure.getCause() instanceof HttpStatusException,
                    failure::getMessage);
            throw failure;
        }
    }
}
