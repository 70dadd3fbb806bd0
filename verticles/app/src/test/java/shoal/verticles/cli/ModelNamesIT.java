package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.hub.SmallCheckpoint;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** The finished program takes models by name, from a hub on loopback. */
@Tag("deep")
@Tag("names")
final class ModelNamesIT {
    private static final String NAME = "https://hf.co/" + LocalHub.REPOSITORY;

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();
    private Testbed testbed;

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
        testbed.variable("HF_ENDPOINT", hub.endpoint());
        testbed.variable("HF_HUB_CACHE", directory.resolve("hub").toString());
        testbed.variable("HF_ASSETS_CACHE", directory.resolve("assets").toString());
        testbed.variable("HF_HUB_OFFLINE", "0");
        testbed.variable("HF_HUB_DISABLE_IMPLICIT_TOKEN", "1");
    }

    @AfterEach
    void close() {
        testbed.close();
        hub.close();
    }

    @Test
    void everyCommandTakesAName() throws IOException {
        hub.files.putAll(SmallCheckpoint.files(1));
        Path home = Files.createDirectories(directory.resolve("user"));
        Files.writeString(home.resolve("text"), "xyz ".repeat(30));
        Files.writeString(home.resolve("messages"), "{\"messages\":[{\"role\":\"user\",\"content\":\"hi\"}]}");
        Files.writeString(home.resolve("nodes"), "{\"nodes\":[{\"name\":\"desk\",\"memory\":\"16G\"}]}");
        assertPrints("tokenize --model @ abc", "256 99");
        hub.close();
        assertPrints("inspect @:Q8_0", "Q8_0");
        assertPrints("generate --model @ --draft @:Q8_0 --prompt abc --tokens 4 --json", "\"drafted\"");
        assertPrints("chat --model @ --tokens 4 --json", "");
        assertPrints("logits --model @ --tokens 1,2 --json", "\"logits\"");
        assertPrints("perplexity @ --text text --context 16", "perplexity");
        assertPrints("apply-template --model @ --input messages", "Q: hi");
        assertPrints("plan @ --nodes nodes", "It runs best on desk alone");
        assertPrints("split @ --shards 1 --out shards", "vocabulary.gguf");
        assertPrints("quantize @ quantised.gguf Q8_0", "Q8_0");
        assertPrints("convert @:Q8_0 converted.gguf", "Q8_0");
    }

    @Test
    void aSecondProcessWaitsAndResumesWhatAKilledOneLeft() throws Exception {
        byte[] model = Files.readAllBytes(Checkout.MODEL);
        hub.files.put("stories.gguf", model);
        var resumed = new CountDownLatch(1);
        hub.fault = exchange -> {
            if (!LocalHub.isDownload(exchange) || hub.downloads().size() > 2) {
                return false;
            }
            if (hub.downloads().size() == 1) {
                return LocalHub.beginning(exchange, model, 1_500_000);
            }
            resumed.countDown(); // The first process has written what it got, and holds the lock.
            new CountDownLatch(1).await();
            return true;
        };
        Run first = testbed.on("first").start("inspect", "--download", NAME);
        assertTrue(resumed.await(2, TimeUnit.MINUTES), first::said);
        Run second = testbed.on("second").start("inspect", "--download", NAME, "--json");
        second.awaitLog("waiting for another process");
        first.kill();
        assertEquals(0, second.awaitExit(), second::said);
        assertEquals("bytes=1500000-", hub.downloads().getLast().range());
        assertEquals(
                -1,
                Files.mismatch(
                        Checkout.MODEL, Path.of(second.json().path("file").asString())));
    }

    @Test
    void aShortNameIsPredictedFromItsHeaderUnlessThisMachineHasIt() throws IOException {
        hub.repository = "Qwen/Qwen3-8B-GGUF";
        hub.files.put("m-Q4_K_M.gguf", Files.readAllBytes(Checkout.MODEL));
        JsonNode remote =
                testbed.on("user").attempt("inspect", "Qwen3", "--json").json();
        assertTrue(remote.at("/forecast/tokens_per_second").asDouble() > 0, remote::toString);
        assertPrints("plan qwen3:8b", "It runs best on this machine alone");
        assertFalse(Files.exists(Path.of(remote.path("file").asString())));

        hub.close();
        OllamaFolder.add(directory.resolve("ollama"), "qwen3/8b", Map.of());
        testbed.variable("OLLAMA_MODELS", directory.resolve("ollama").toString());
        var local = (ObjectNode)
                testbed.on("user").attempt("inspect", "qwen3:8b", "--json").json();
        assertEquals(
                local.remove(List.of("file")), ((ObjectNode) remote).remove(List.of("file", "downloaded", "forecast")));
    }

    @Test
    void theReleasesCheckFindsWrongEntries() throws Exception {
        hub.files.putAll(SmallCheckpoint.files(1));
        long size = testbed.on("user")
                .attempt("inspect", NAME, "--json")
                .json()
                .path("bytes")
                .asLong();
        Path file = Files.write(
                directory.resolve("catalogue"),
                List.of(
                        "good* owner/model " + size + " 1 mit hub",
                        "wrong owner/model 5 0.5 mit hub good",
                        "gone owner/other 5 1 mit hub"));
        var check = new ProcessBuilder(
                "python3",
                Checkout.REPOSITORY.resolve(".ci/catalogue.py").toString(),
                file.toString(),
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-jar",
                Checkout.JAR.toString());
        check.environment().keySet().removeIf(name -> name.startsWith("HF_"));
        check.environment()
                .putAll(Map.of(
                        "HF_ENDPOINT",
                        hub.endpoint(),
                        "HF_HOME",
                        directory.toString(),
                        "SHOAL_STORE",
                        directory.toString()));
        Process run = check.redirectErrorStream(true).start();
        String said = new String(run.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(1, run.waitFor(), said);
        assertTrue(
                said.matches(
                        "(?s)good: ok\nwrong: .* bytes, not 5; its active share .*; good has more than a quarter of its bytes\ngone: .*no repository.*"),
                said);
    }

    private void assertPrints(String command, String expected) {
        Run run = testbed.on("user").attempt(command.replace("@", NAME).split(" "));
        assertEquals(0, run.awaitExit(), () -> command + ": " + run.said());
        assertTrue(run.out().contains(expected), () -> command + ": " + run.said());
    }
}
