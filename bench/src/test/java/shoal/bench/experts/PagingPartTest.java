package shoal.bench.experts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.bench.race.RandomModels;
import shoal.engine.make.FileType;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

@Tag("deep")
@Tag("benches")
class PagingPartTest {
    @Test
    void pagedAndWholeAgreeAndBothRatiosAreTold(@TempDir Path folder) throws Exception {
        Path report = folder.resolve("report.json");
        Path mixture = RandomModels.get(folder, "mixtral-tiny", FileType.Q4_K_M, _ -> {});
        assertEquals(
                0,
                new CommandLine(new ExpertsCommand())
                        .execute(
                                "--parts=paging,hits,topics",
                                "--tiny",
                                "--mixture=mixtral-tiny",
                                "--model=" + mixture,
                                "--cache=" + folder,
                                "--report=" + report));
        JsonNode ratios = JsonMapper.shared().readTree(Files.readString(report)).path("ratios");
        assertEquals(2, ratios.size(), ratios::toString);
        assertTrue(ratios.valueStream().allMatch(ratio -> ratio.path("value").asDouble() > 0), ratios::toString);
    }
}
