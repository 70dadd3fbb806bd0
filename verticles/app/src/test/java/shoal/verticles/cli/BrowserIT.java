package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs the scripts in verticles/browser/test: tabs in Chromium with Shoal's processes and unmodified clients, without a way out. */
@Tag("deep")
final class BrowserIT {
    @TempDir
    Path directory;

    @Test
    @Tag("tabs")
    void twoTabsAndANodeFinishOneFileTogether() throws Exception {
        run("together.test.js");
    }

    @Test
    @Tag("tabs")
    void tabsTradeWithWebTorrentFeedDopplerAndOutliveFaults() throws Exception {
        requireCoturn();
        run("tabs.test.js");
    }

    @Test
    @Tag("tab-models")
    void tabsPageExpertsThroughTheirStorage() throws Exception {
        run("experts.test.js");
    }

    @Test
    @Tag("tabs")
    void nodesTradeWithWebTorrentUseARelayAndOutliveFaults() throws Exception {
        requireCoturn();
        run("nodes.test.js");
    }

    @Test
    @Tag("tab-models")
    void thePageJoinsAndAsksTheFastestPeer() throws Exception {
        requireCoturn();
        run("page.test.js", PublishedModels.smol().toString());
    }

    @Test
    @Tag("tab-models")
    void dopplerGeneratesWithShardsAndPrefillsFromPeers() throws Exception {
        run("doppler.test.js", Checkout.MODEL.toString());
    }

    @Test
    @Tag("tab-models")
    void dopplerRunsAMixtureWithHalfOfItsExpertsAtAnotherTab() throws Exception {
        run(
                "mixture.test.js",
                PublishedModels.shared("models/stories-moe-q8_0.gguf").toString());
    }

    private static void requireCoturn() {
        assumeTrue(Files.isExecutable(Path.of("/usr/bin/turnserver")), "coturn is not installed");
    }

    private void run(String script, String... arguments) throws Exception {
        Path chromium = BrowserPrograms.headlessShell();
        var command = new ArrayList<>(BrowserPrograms.offline(
                BrowserPrograms.node(),
                "--test-reporter=dot", // A failure's message then begins with what has failed.
                "--test-reporter-destination=stdout",
                "--test-reporter=tap",
                "--test-reporter-destination=report.tap",
                "--test-force-exit",
                BrowserPrograms.SOURCES.resolve(script).toString()));
        command.addAll(List.of(arguments));
        String shoal = Checkout.JSON.writeValueAsString(Checkout.launcher());
        ClientPrograms.run(
                directory, directory, Map.of("SHOAL_COMMAND", shoal, "SHOAL_CHROMIUM", chromium.toString()), command);
        String report = Files.readString(directory.resolve("report.tap"));
        assertTrue(report.contains("\n# fail 0\n") && !report.contains("\n# pass 0\n"), report);
    }
}
