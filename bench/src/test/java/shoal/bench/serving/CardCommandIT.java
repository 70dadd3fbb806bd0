package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The whole race against a real llama-server, which computes with ggml's CPU back end where there is no GPU. */
@Tag("deep")
@Tag("benches")
class CardCommandIT {
    private static final Path LLAMA = Path.of(
            System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
            "shoal-ci/llama.cpp-9222/bin");

    /** This llama-server aborts with -bs for 32 slots of so small a model, so the tuned one is compared only on the CPU. */
    @Test
    void bothServersDoEachWork(@TempDir Path folder) throws Exception {
        assumeTrue(Files.isDirectory(LLAMA), "llama-server is missing; .ci/install.sh llama installs it");
        Path report = folder.resolve("report.json");
        int exitCode = new CommandLine(new CardCommand())
                .execute(
                        "--llama=" + LLAMA,
                        "--model=" + DraftModels.bundled(),
                        "--depth=16",
                        "--tokens=4",
                        "--seconds=3000",
                        "--report=" + report);
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(0, exitCode, json::toString);
        assertTrue(json.path("notes").toString().contains("text: of 8 answers at once"), json::toString);
        List<String> ratios = json.path("ratios")
                .valueStream()
                .filter(ratio -> ratio.path("value").asDouble() > 0)
                .map(ratio -> ratio.path("what").asString())
                .toList();
        assertEquals(
                7, ratios.stream().filter(what -> what.endsWith("over default")).count(), json::toString);
        assertTrue(ratios.contains("stories-q8_0 on the CPU, 8 users, over tuned"), json::toString);
    }
}
