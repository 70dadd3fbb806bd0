package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.testkit.lab.Switch;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The bench fails if an answer differs from one process's. Times are not looked at, and so short an answer would be over before a kill. */
@Tag("deep")
@Tag("benches")
class HomeCommandIT {
    @Test
    void aModelThatNeedsSeveralMachinesIsPulledAndAsked(@TempDir Path folder) throws Exception {
        Optional<String> whyNot = Switch.whyNot();
        assumeTrue(whyNot.isEmpty(), () -> whyNot.orElse(""));
        Path report = folder.resolve("report.json");
        int exitCode = new CommandLine(new HomeCommand())
                .execute(
                        "--model=" + DraftModels.bundled(),
                        "--memory=0.0055",
                        "--set=coordinator.warmUpSeconds=0",
                        "--no-rest",
                        "--no-kills",
                        "--report=" + report);
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(0, exitCode, json::toString);
        assertEquals(
                List.of(
                        "the link's time over the first answer's",
                        "at once: prompts over one process",
                        "at once: answers over one process"),
                json.path("ratios")
                        .valueStream()
                        .limit(3)
                        .map(ratio -> ratio.path("what").asString())
                        .toList());
        JsonNode fetched = json.path("rows").valueStream().toList().getLast();
        assertTrue(fetched.path("value").asDouble() > 0.1, json::toString);
    }
}
