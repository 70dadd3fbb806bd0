package shoal.bench.experts;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import tools.jackson.databind.json.JsonMapper;

class PeerPartTest {
    @Test
    @Tag("deep")
    @Tag("benches")
    void expertsComeRightFromAnotherProcessAndGiveTheSameBitsThere(@TempDir Path folder) throws Exception {
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new ExpertsCommand())
                        .execute(
                                "--parts=peer,distance",
                                "--tiny",
                                "--mixture=mixtral-tiny",
                                "--cache=" + folder,
                                "--report=" + report));
        assertEquals(
                2,
                JsonMapper.shared()
                        .readTree(Files.readString(report))
                        .path("ratios")
                        .size());
        assertTrue(Files.readString(report).contains("break-even"));
    }
}
