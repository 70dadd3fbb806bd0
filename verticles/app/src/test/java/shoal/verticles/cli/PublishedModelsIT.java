package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.Charset;
import java.nio.file.Path;
import java.util.List;
import java.util.Objects;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.hub.HubUnavailableException;
import shoal.verticles.hub.ModelCatalogue;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Trained models give the right tokens in one process, and the same ones over a swarm that loses a node. */
@Tag("deep")
@Tag("trained")
final class PublishedModelsIT {
    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    @Test
    void smolLm2GivesTheTokensOfTransformers() throws IOException {
        JsonNode references = PublishedModels.smolReferences();
        PublishedModels.requireSmol();
        testbed.variable("HF_HUB_OFFLINE", "1");
        assertFalse(references.isEmpty());
        for (JsonNode reference : references) {
            String question = reference.path("question").asString();
            assumeTrue(
                    Charset.forName(System.getProperty("native.encoding"))
                            .newEncoder()
                            .canEncode(question),
                    "the locale cannot pass this question; set LC_ALL=C.UTF-8");
            JsonNode answer = askSmol(question, 96);
            assertEquals(reference.path("prompt_tokens"), answer.path("prompt_tokens"));
            List<JsonNode> expected = reference.path("tokens").valueStream().toList();
            // transformers lists the token that ends an answer, and Shoal does not.
            int count = expected.size() - (answer.path("stopped").asString().equals("length") ? 0 : 1);
            assertEquals(
                    expected.subList(0, count),
                    answer.path("tokens").valueStream().toList());
        }
    }

    @Test
    void smolLm2AnswersAlikeOverASwarm() throws IOException {
        PublishedModels.requireSmol();
        JsonNode alone = askSmol("How do bees make honey?", 64);
        assertTrue(alone.path("text").asString().contains("nectar"), alone::toString);
        assertAlike(
                alone,
                run(
                        "demo",
                        "--model",
                        PublishedModels.SMOL,
                        "--tokens=64",
                        "--shards=2",
                        "--nodes=3",
                        "--kill",
                        "--json"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"smollm2:135m", "smollm2:135m-q8_0", "smollm2:1.7b", "granite3.1-moe:1b", "all-minilm"})
    void theCatalogueHasTheSizeThatTheHubsHeadersGive(String name) throws IOException {
        try {
            assertEquals(
                    Objects.requireNonNull(ModelCatalogue.find(name)).size(),
                    Models.preview(name, Environment.ofProcess()).size(),
                    1e5);
        } catch (HubUnavailableException away) {
            Assumptions.abort(away.getMessage());
        }
    }

    /** Its activations pass the largest value of F16. */
    @Test
    void gemma3AnswersAlikeOverASwarm() throws Exception {
        String file = PublishedModels.gemma(directory).toString();
        String prompt = "--prompt=The capital of France is";
        JsonNode alone = run("generate", "--model", file, prompt, "--tokens=64", "--json");
        assertTrue(alone.path("text").asString().contains("largest city in France"), alone::toString);
        assertAlike(
                alone,
                run("demo", "--model", file, prompt, "--tokens=64", "--shards=2", "--nodes=3", "--kill", "--json"));
    }

    private static void assertAlike(JsonNode alone, JsonNode swarm) {
        assertTrue(swarm.has("killed"), swarm::toString);
        assertEquals(alone.path("prompt_tokens"), swarm.path("prompt_tokens"));
        assertEquals(alone.path("tokens"), swarm.path("tokens"));
    }

    private JsonNode askSmol(String question, int tokens) {
        return run(
                "generate",
                "--model",
                PublishedModels.SMOL,
                "--chat",
                "--prompt",
                question,
                "--tokens=" + tokens,
                "--json");
    }

    private JsonNode run(String... arguments) {
        Run run = testbed.on(arguments[0]).launch(Checkout.plainly(arguments));
        assertEquals(0, run.awaitExit(3), run::said); // A demo splits the model, hands it out, and answers.
        return run.json();
    }
}
