package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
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

    /** Shoal 0.5 and earlier made their prefixes with F16. */
    @Test
    void aPrefixInF16KeepsItsModelAtF16UntilItIsRemoved() throws IOException {
        Path text = Files.writeString(directory.resolve("text"), TEXT);
        JsonNode usual = generate();
        JsonNode floats = generate("--cache-type=f16");
        assertNotEquals(usual.get("logprobs"), floats.get("logprobs"));
        JsonNode made = run("author", "prefix", "make", MODEL, "--text-file=" + text, "--cache-type=f16", "--json")
                .json();
        run(
                "user",
                "prefix",
                "add",
                MODEL,
                directory.resolve("author").resolve(made.get("file").asString()).toString());

        JsonNode kept = generate();
        assertEquals(made.get("tokens"), kept.get("cached_tokens"));
        assertEquals(floats.get("logprobs"), kept.get("logprobs"));
        Computer machine = testbed.on("user").up(MODEL).awaitLine("ready on ");
        assertEquals(Streams.logprobs(floats), Streams.logprobs(machine, TEXT + "One day", 6));
        Path other = Files.writeString(directory.resolve("other"), "And then. " + TEXT);
        JsonNode second = run("user", "prefix", "make", MODEL, "--text-file=" + other, "--json")
                .json();
        assertEquals("f16", second.get("cache_type").asString());

        run("user", "prefix", "rm", made.get("name").asString());
        run("user", "prefix", "rm", second.get("name").asString());
        assertEquals(usual.get("logprobs"), generate().get("logprobs"));
        assertEquals(
                "int8",
                run("user", "prefix", "make", MODEL, "--text-file=" + text, "--json")
                        .json()
                        .get("cache_type")
                        .asString());
    }

    private JsonNode generate() {
        return generate("--cache-type=auto");
    }

    private JsonNode generate(String cache) {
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
                        cache,
                        "--json")
                .json();
    }

    private Run run(String user, String... arguments) {
        Run run = testbed.on(user).attempt(arguments);
        assertEquals(0, run.awaitExit(), run::said);
        return run;
    }
}
