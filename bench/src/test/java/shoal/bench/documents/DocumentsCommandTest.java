package shoal.bench.documents;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

@Tag("deep")
@Tag("documents")
final class DocumentsCommandTest {
    @Test
    void nearlyAllThatChromiumAndLibreOfficePrintIsReadRightly(@TempDir Path folder) throws IOException {
        Path model = folder.resolve("stories.gguf");
        try (InputStream in = getClass().getResourceAsStream("/models/stories-q8_0.gguf")) {
            Files.copy(in, model);
        }
        Path file = folder.resolve("report.json");

        assertEquals(
                0,
                new CommandLine(new DocumentsCommand())
                        .execute("--model=" + model, "--folder=" + folder, "--report=" + file));

        JsonNode report = JsonMapper.shared().readTree(file);
        for (JsonNode row : report.get("rows")) {
            for (String kind : List.of("sentences", "rows")) {
                assertTrue(
                        !row.get("read by").asString().equals("Shoal")
                                || row.get(kind).asInt()
                                        >= 0.97
                                                * report.get("settings")
                                                        .get(kind)
                                                        .asInt(),
                        row::toString);
            }
        }
    }
}
