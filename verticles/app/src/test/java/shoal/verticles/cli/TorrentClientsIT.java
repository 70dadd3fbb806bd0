package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs src/test/torrents/test_clients.py: libtorrent, aria2 and Transmission take from Shoal and give to it. */
@Tag("deep")
@Tag("torrents")
final class TorrentClientsIT {
    @TempDir
    Path directory;

    @Test
    void clientsTakeAndGive() throws Exception {
        run(Checkout.MODEL);
    }

    @Test
    void clientsTakeAndGiveAPublishedModel() throws Exception {
        run(PublishedModels.smol());
    }

    private void run(Path model) throws Exception {
        assumeTrue(
                BrowserPrograms.succeeds(List.of(
                        "sh",
                        "-c",
                        "/usr/bin/python3 -c 'import libtorrent' && command -v aria2c && command -v transmission-cli")),
                "Debian's python3-libtorrent, aria2 or transmission-cli is not installed");
        String report = ClientPrograms.run(
                directory,
                directory,
                Map.of(
                        "SHOAL_COMMAND",
                        Checkout.JSON.writeValueAsString(Checkout.launcher()),
                        "SHOAL_MODEL",
                        model.toString(),
                        "NEW_ARIA2",
                        BrowserPrograms.installedByCi("aria2-1.37.0/bin/aria2c").toString()),
                BrowserPrograms.offline(
                        "/usr/bin/python3",
                        Checkout.REPOSITORY
                                .resolve("verticles/app/src/test/torrents/test_clients.py")
                                .toString()));
        assertTrue(report.contains("\nRan 9 tests"), report);
    }
}
