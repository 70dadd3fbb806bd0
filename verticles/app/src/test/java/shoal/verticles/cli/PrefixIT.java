package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.lab.Run;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** An author makes and seeds a prefix, and another user takes it, with the finished program. */
@Tag("deep")
@Tag("serving")
final class PrefixIT {
    private static final String TEXT =
            "Once upon a time there was a little girl who loved to play in the park. ".repeat(6);
    private static final String MODEL = Checkout.MODEL.toString();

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
    void aPublishedPrefixIsTakenByNameAndChangesNoOutput() throws IOException {
        Path text = Files.writeString(directory.resolve("text"), TEXT);
        JsonNode made = run("author", "prefix", "make", MODEL, "--text-file", text.toString(), "--json")
                .json();
        String name = made.get("name").asString();
        Path file = directory.resolve("author").resolve(made.get("file").asString());
        Run seeder = testbed.on("author").start("seed", file.toString(), "--json");
        int port =
                Checkout.JSON.readTree(seeder.awaitLine("\"port\"")).get("port").asInt();

        JsonNode alone = generate();
        assertFalse(alone.has("cached_tokens"));
        run("user", "prefix", "add", MODEL, name, "--from", "127.0.0.1:" + port);
        JsonNode kept = generate();
        assertEquals(made.get("tokens"), kept.get("cached_tokens"));
        assertEquals(alone.get("logprobs"), kept.get("logprobs"));
        assertEquals(
                name, run("user", "prefix", "ls", "--json").json().get("name").asString());

        Run otherCache = testbed.on("user").attempt("prefix", "add", MODEL, file.toString(), "--cache-type", "f32");
        assertEquals(1, otherCache.awaitExit());
        assertTrue(otherCache.said().contains("--cache-type"), otherCache::said);
        run("user", "prefix", "rm", name.substring(0, 8));
        assertEquals("", run("user", "prefix", "ls", "--json").out().strip());
    }

    private JsonNode generate() {
        return run(
                        "user",
                        "generate",
                        "--model",
                        MODEL,
                        "--prompt",
                        TEXT + "One day",
                        "--tokens",
                        "6",
                        "--temperature",
                        "0",
                        "--logprobs",
                        "2",
                        "--json")
                .json();
    }

    private Run run(String user, String... arguments) {
        Run run = testbed.on(user).attempt(arguments);
        assertEquals(0, run.awaitExit(), run::said);
        return run;
    }
}
