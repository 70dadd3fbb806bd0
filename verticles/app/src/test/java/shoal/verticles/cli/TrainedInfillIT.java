package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A model that was trained to fill in the middle completes code through each route that editors use. */
@Tag("promise")
final class TrainedInfillIT {
    private static final String MODEL = "hf.co/ibm-granite/granite-4.0-350m:Q8_0";
    private static final String BEFORE = "import math\n\ndef area_of_circle(radius):\n    result =";
    private static final String AFTER = "\n    return result\n";

    @TempDir
    private static Path directory;

    private static Testbed testbed;
    private static String url;

    @BeforeAll
    static void serve() throws IOException {
        testbed = Checkout.processes(directory);
        PublishedModels.require(MODEL);
        var up = testbed.on("up").up(MODEL, "--store=store", "--set", "quic.port=0", "--set", "compute.device=cpu");
        up.awaitLine("ready on ");
        url = up.page().toString();
    }

    @AfterAll
    static void end() {
        testbed.close();
    }

    private static JsonNode ask(String route, Map<String, ?> fields) throws Exception {
        var body = new HashMap<String, Object>(Map.of("temperature", 0, "max_tokens", 8, "stream", false));
        body.putAll(fields);
        var request = HttpRequest.newBuilder(URI.create(url + route))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(Checkout.JSON.writeValueAsString(body)));
        try (var http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            HttpResponse<String> answer = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
            assertEquals(200, answer.statusCode(), answer::body);
            return Checkout.JSON.readTree(answer.body());
        }
    }

    @Test
    void eachRouteGivesWhatTheModelCardsPromptGives() throws Exception {
        String prompt = "<|fim_prefix|>" + BEFORE + "<|fim_suffix|>" + AFTER + "<|fim_middle|>";
        JsonNode expected = ask("/v1/completions", Map.of("prompt", prompt)).at("/choices/0/text");
        assertTrue(expected.asString().contains("math.pi * radius"), expected::toString);
        Map<String, String> gap = Map.of("prompt", BEFORE, "suffix", AFTER);
        assertEquals(expected, ask("/v1/completions", gap).at("/choices/0/text"));
        assertEquals(expected, ask("/api/generate", gap).path("response"));
        assertEquals(
                expected,
                ask("/infill", Map.of("input_prefix", BEFORE, "input_suffix", AFTER))
                        .path("content"));
    }

    @Test
    void theModelStopsWritingWhenTheEditorHasEnough() throws Exception {
        for (Map.Entry<String, Integer> limit :
                Map.of("n_indent", 4, "t_max_predict_ms", 1).entrySet()) {
            JsonNode answer = ask(
                    "/infill",
                    Map.of(
                            "input_prefix",
                            BEFORE,
                            "input_suffix",
                            "",
                            "max_tokens",
                            400,
                            "ignore_eos",
                            true,
                            limit.getKey(),
                            limit.getValue()));
            assertTrue(answer.path("content").asString().contains("\n"), answer::toString);
            assertTrue(answer.path("tokens_predicted").asInt() < 400, answer::toString);
        }
    }

    @Test
    void aLongFileLosesWhatIsFarFromTheCursor() throws Exception {
        String filler = "# Nothing to see here.\n".repeat(100);
        JsonNode answer = ask(
                "/infill",
                Map.of("input_prefix", filler + BEFORE, "input_suffix", AFTER + filler, "truncate_prompt_tokens", 40));
        assertEquals(40, answer.path("tokens_evaluated").asInt(), answer::toString);
        assertTrue(answer.path("truncated").asBoolean(), answer::toString);
        assertTrue(answer.path("content").asString().contains("pi"), answer::toString);
    }
}
