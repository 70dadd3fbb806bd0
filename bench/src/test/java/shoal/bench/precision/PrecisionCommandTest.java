package shoal.bench.precision;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

class PrecisionCommandTest {
    @Test
    void eachTypeChangesPerplexityALittle(@TempDir Path folder) throws Exception {
        Path model = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        Path text = Files.writeString(
                folder.resolve("text"), "Once upon a time, a little girl lived near a river. ".repeat(20));
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new PrecisionCommand())
                        .execute(
                                "--model=" + model,
                                "--text=" + text,
                                "--context=64",
                                "--chunks=2",
                                "--report=" + report));
        JsonNode rows = JsonMapper.shared().readTree(Files.readString(report)).path("rows");
        var distinct = new HashSet<Double>();
        for (JsonNode row : rows) {
            assertEquals(0, row.path("change %").asDouble(), 5, row::toString);
            distinct.add(row.path("perplexity").asDouble());
        }
        assertEquals(7, rows.size(), rows::toString);
        // Without large values, F16 can give the same bits with and without a scale.
        assertTrue(distinct.size() >= 6, rows::toString);
    }
}
