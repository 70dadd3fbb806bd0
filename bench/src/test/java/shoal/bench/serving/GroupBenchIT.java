package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Runs the bench tiny. Its verdict is on tokens and on who computed them, and not on times. */
@Tag("deep")
@Tag("benches")
class GroupBenchIT {
    @TempDir
    Path folder;

    @Test
    void aGroupGivesTheTokensOfOneNodeWithItsHelperInEach() throws Exception {
        Path report = folder.resolve("report.json");
        int exitCode = new CommandLine(new ServingCommand())
                .execute(
                        "--parts=together",
                        "--like=llama-tiny",
                        "--cache=" + folder,
                        "--tokens=8",
                        "--prompt=64",
                        "--rounds=1",
                        "--report=" + report);
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(0, exitCode, json::toString);
        double[] medians = json.path("rows")
                .valueStream()
                .mapToDouble(row -> row.path("median").asDouble())
                .toArray();
        assertArrayEquals(
                new double[] {
                    medians[2] / medians[1], medians[2] / medians[0], medians[4] / medians[3], 0.1 / medians[5]
                },
                json.path("ratios")
                        .valueStream()
                        .mapToDouble(ratio -> ratio.path("value").asDouble())
                        .toArray(),
                1e-9);
        assertTrue(Arrays.stream(medians).allMatch(median -> median > 0), json::toString);
    }
}
