package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.cli.files.Models;

/** Runs the scripts of src/test/page, which visit the page of {@code shoal up} in Chromium. */
final class PageIT {
    @Test
    void aUserChatsAndWatchesTheSwarm(@TempDir Path directory) throws Exception {
        run("page.test.js", directory);
    }

    @Test
    @Tag("slow")
    void anAnswerGoesOnThroughTheCoordinatorsDeath(@TempDir Path directory) throws Exception {
        run("failover.test.js", directory);
    }

    private static void run(String script, Path directory) throws Exception {
        Path chromium = BrowserPrograms.chromium();
        PublishedModels.requireSmol();
        Path sources = Program.REPOSITORY.resolve("verticles/app/src/test/page");
        ClientPrograms.installNpm(sources);
        List<String> up = Program.command("up");
        String report = ClientPrograms.run(
                directory,
                directory,
                Map.of("SHOAL_COMMAND", Program.JSON.writeValueAsString(up.subList(0, up.size() - 1))),
                List.of(
                        "node",
                        "--test-reporter=tap",
                        sources.resolve(script).toString(),
                        chromium.toString(),
                        Models.resolve(PublishedModels.SMOL).toString()));
        assertTrue(report.contains("\n# fail 0\n") && !report.contains("\n# pass 0\n"), report);
    }
}
