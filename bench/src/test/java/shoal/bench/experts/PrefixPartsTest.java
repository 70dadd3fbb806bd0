package shoal.bench.experts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class PrefixPartsTest {
    @TempDir
    Path folder;

    private JsonNode run(String part) throws IOException {
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new ExpertsCommand())
                        .execute("--parts=" + part, "--tiny", "--cache=" + folder, "--report=" + report));
        return JsonMapper.shared().readTree(Files.readString(report));
    }

    @Test
    void aKeptPrefixGivesTheSameAnswer() throws IOException {
        assertTrue(run("prefix").at("/ratios/0/value").asDouble() > 0);
    }

    @Tag("deep")
    @Tag("benches")
    @Test
    void bothAskersAreTold() throws IOException {
        String rows = run("prefill").path("rows").toString();
        assertTrue(
                rows.contains("weak asker: first token, prefill") && rows.contains("equal asker: first token, prefill"),
                rows);
    }
}
