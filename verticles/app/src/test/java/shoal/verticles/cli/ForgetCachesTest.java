package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.core.member.Charter;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.membership.SwarmStore;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Versions up to 0.5 have kept a swarm's caches when the machine left it. */
final class ForgetCachesTest {
    @Test
    void forgetDeletesAnEarlierVersionsCachesButNotThePresentSwarms(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            Computer desk = testbed.on("desk");
            var store = new SwarmStore(desk.home.resolve(".shoal/up"));
            found(store, "club").end();
            Path earlier =
                    Files.createFile(Files.createDirectories(store.caches()).resolve("a.0-1.kept"));
            desk.command("forget");
            assertFalse(Files.exists(earlier), "the machine is in no swarm");

            found(store, "home");
            Files.createFile(earlier);
            Path present = Files.createFile(earlier.resolveSibling("b.common.0123456789ab.first.0.0-1.kept"));
            desk.command("forget");
            assertTrue(Files.exists(earlier), "it may be of the present swarm");
            desk.command("forget", "club", "--yes");
            assertFalse(Files.exists(earlier));
            assertTrue(Files.exists(present));
        }
    }

    private static LocalSwarmRecords found(SwarmStore store, String name) throws Exception {
        return store.found(new Charter(name, name, false, List.of(), List.of(), List.of(), 0), "desk");
    }
}
