package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Path;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.library.MaxLength;
import shoal.library.Options;
import shoal.library.Shoal;
import shoal.library.TestModels;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** One {@code shoal up} serves two trained models by their names. Every test that only asks them shares it. */
@Tag("promise")
final class PublishedSwarmIT {
    private static final String MINI_LM = "sentence-transformers/all-MiniLM-L6-v2";

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static Path smol;
    private static Path embedder;
    private static String url;

    record City(String name, String country, @MaxLength(2) List<String> landmarks) {}

    @BeforeAll
    static void serve() throws IOException {
        testbed = Checkout.processes(directory);
        PublishedModels.requireSmol();
        PublishedModels.require("hf.co/" + MINI_LM);
        smol = Models.resolve(PublishedModels.SMOL, Environment.ofProcess());
        embedder = Models.resolve("hf.co/" + MINI_LM, Environment.ofProcess());
        var up = testbed.on("up")
                .up(
                        PublishedModels.SMOL,
                        "hf.co/" + MINI_LM,
                        "--store",
                        "store",
                        "--set",
                        "quic.port=0",
                        "--set",
                        "compute.device=cpu");
        Stream.of(smol, embedder).forEach(model -> up.awaitLine(model.getFileName() + " is ready on "));
        url = up.page().toString();
    }

    @AfterAll
    static void end() {
        testbed.close();
    }

    private static Shoal connect(Path model) {
        return Shoal.remote(url).model(model.getFileName().toString()).connect();
    }

    /** Its template knows no tools. */
    @Test
    void smolLm2CallsAToolWhenItMust() throws Exception {
        try (var api = new Streams(url + "/v1", 1)) {
            JsonNode answer = Checkout.JSON.readTree(String.join("", api.chat("""
                    {"messages": [{"role": "user", "content": "What is the weather in Oslo?"}], "temperature": 0, "max_tokens": 60,
                     "tool_choice": "required", "tools": [{"type": "function", "function": {"name": "get_weather",
                     "parameters": {"type": "object", "properties": {"city": {"type": "string"}}, "required": ["city"]}}}]}""", Integer.MAX_VALUE)));
            assertEquals(
                    "{\"city\": \"Oslo\"}",
                    answer.at("/choices/0/message/tool_calls/0/function/arguments")
                            .asString(""),
                    answer::toString);
        }
    }

    @Test
    void theSdksOfOpenAiAndOllamaGetVectors() throws Exception {
        ClientPrograms.installNpm(ClientPrograms.SOURCES);
        String report = ClientPrograms.run(
                directory, ClientPrograms.SOURCES, Map.of("SHOAL_URL", url), List.of("node", "embeddings.test.js"));
        assertTrue(report.contains("pass 3"), report);
    }

    @Test
    void theLibraryChatsAsItDoesWithTheFile() {
        try (Shoal local = TestModels.open(smol);
                Shoal swarm = connect(smol)) {
            LibraryIT.assertAlike(
                    local,
                    swarm,
                    model -> model.chat(
                            "Why is the sky blue?",
                            Options.DEFAULT.temperature(0.7).seed(1).maxTokens(30)));
            Stream.of(local, swarm).forEach(PublishedSwarmIT::assertKnowsParis);
        }
    }

    @Test
    void theLibraryEmbedsAsItDoesWithTheFile() {
        try (Shoal local = TestModels.open(embedder);
                Shoal swarm = connect(embedder)) {
            Stream.of(local, swarm).forEach(model -> assertEmbedsAsPublished(model, MINI_LM));
        }
    }

    private static void assertKnowsParis(Shoal model) {
        Options greedy = Options.DEFAULT.temperature(0).maxTokens(100);
        assertTrue(model.chat("What is the capital of France?", greedy).text().contains("Paris"));
        LibraryIT.assertKeepsCaches(model);
        City city = model.chat("Describe Paris, the capital of France.", City.class, greedy);
        assertEquals(
                List.of("Paris", "FRANCE"), List.of(city.name(), city.country().toUpperCase(Locale.ROOT)));
        assertTrue(city.landmarks().contains("Eiffel Tower"), city::toString);
        var weather = new LibraryIT.Weather();
        model.chat("What is the weather in Paris?", greedy.tools(weather).toolUse(Options.ToolUse.FIRST));
        assertEquals("Paris", weather.asked.getFirst());
    }

    /** The references are sentence-transformers' vectors, as halves in Base64. */
    private static void assertEmbedsAsPublished(Shoal model, String name) {
        JsonNode published =
                Checkout.JSON.readTree(PublishedSwarmIT.class.getResourceAsStream("/embeddings/published.json"));
        List<float[]> vectors = model.embedBeginnings(
                published.path("texts").valueStream().map(JsonNode::asString).toList());
        assertEquals(published.path(name).size(), vectors.size());
        for (int i = 0; i < vectors.size(); i++) {
            ByteBuffer halves =
                    ByteBuffer.wrap(published.path(name).get(i).binaryValue()).order(ByteOrder.LITTLE_ENDIAN);
            for (float value : vectors.get(i)) {
                assertEquals(Float.float16ToFloat(halves.getShort()), value, 5e-4, "text " + i);
            }
        }
    }
}
