package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** The commands that take a link, each in a process of its own, beside a seeder that needs 14 s for one copy. */
@Tag("deep")
@Tag("transfers")
final class MagnetIT {
    @TempDir
    private Path directory;

    private Testbed testbed;
    private Run seeder;

    @BeforeEach
    void begin() {
        testbed = Checkout.processes(directory).withOptions("--set=coordinator.nodes=2");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private String seed(Path model) {
        seeder = testbed.on("seeder").start("seed", model.toString(), "--rate", "400000");
        return seeder.awaitLine("magnet:").replaceFirst(".*magnet:", "magnet:");
    }

    private void signalSeeder(String signal) throws Exception {
        assertEquals(
                0,
                new ProcessBuilder("kill", signal, String.valueOf(seeder.process.pid()))
                        .start()
                        .waitFor());
    }

    private Run generate(String name, String model) {
        var run = testbed.on(name).attempt("generate", "--model", model, "--prompt", "Once", "--tokens", "4", "--json");
        assertEquals(0, run.awaitExit(), run::said);
        return run;
    }

    @Test
    void generateAnswersBeforeAnUntiedModelIsWholeAndThenNeedsNoPeer() throws IOException {
        Path model = directory.resolve("untied.gguf");
        var recipe = new Recipe("untied", Recipe.Family.LLAMA, 2, 256, 4, 2, 64, 256, 8192, 128, 1e4f, 0, 0, 0, false);
        RandomModel.write(recipe, FileType.Q8_0, true, 1, model, _ -> {});
        JsonNode expected = generate("whole", model.toString()).json();
        String link = seed(model);
        var first = generate("user", link);
        first.awaitLog("first token with ");
        assertEquals(expected, first.json());
        seeder.kill();
        assertEquals(expected, generate("user", link).json());
    }

    @Test
    void aSwarmResumesItsLinkAndAMemberJoinsWhileTheModelArrives() throws Exception {
        String link = seed(Checkout.MODEL);
        var refused = testbed.on("kitchen").up(link, "--private", "--public");
        assertEquals(2, refused.machine().awaitExit());
        refused.awaitLog("the swarm is private, and --public");

        var stopped = testbed.on("kitchen").up(link);
        stopped.awaitLine("starting ");
        signalSeeder("-STOP");
        stopped.awaitLine(" arrives: ");
        stopped.crash();

        var kitchen = testbed.on("kitchen").up();
        var attic = testbed.on("attic").join(kitchen.firstInvitation());
        kitchen.awaitLine("attic joined");
        assertFalse(kitchen.machine().out().contains("is whole here"), kitchen.machine()::out);
        signalSeeder("-CONT");
        kitchen.awaitLine("attic (layers ");
        attic.awaitLine("the whole model is here");
        try (Stream<Path> files = Files.walk(kitchen.home)) {
            List<Path> large = files.filter(
                            file -> !Files.isSymbolicLink(file) && file.toFile().length() > 100_000)
                    .toList();
            assertEquals(1, large.size(), large::toString);
            assertEquals(-1, Files.mismatch(Checkout.MODEL, large.getFirst()));
        }
    }

    @Test
    void aRendezvousCompletesATorrentFilesModel() {
        String peer = seed(Checkout.MODEL).replaceFirst(".*x.pe=([^&]*).*", "$1");
        Path torrent = directory.resolve("model.torrent");
        assertEquals(
                0,
                testbed.on("maker")
                        .attempt("torrent", Checkout.MODEL.toString(), "--out", torrent.toString())
                        .awaitExit());
        // A .torrent names no peer, so a second link does: the peers of all links serve every fetch.
        var rendezvous = testbed.on("rendezvous")
                .role(
                        "rendezvous",
                        "--port",
                        "0",
                        "--link",
                        torrent.toString(),
                        "--link",
                        "magnet:?xt=urn:btih:" + "1".repeat(40) + "&x.pe=" + peer);
        rendezvous.awaitLog("Seeding file: stories-q8_0.gguf");
    }

    @Test
    void theDemosNodesEachHoldAPartAtTheFirstToken() {
        var demo = testbed.on("demo")
                .launch(Checkout.plainly("demo", "--magnet", "--json", "--nodes", "3", "--tokens", "8"));
        assertEquals(0, demo.awaitExit(), demo::said);
        JsonNode arrived = demo.json().path("at_first_token");
        assertEquals(3, arrived.path("nodes").size(), arrived::toString);
        arrived.path("nodes")
                .forEach(bytes ->
                        assertTrue(bytes.asLong() < arrived.path("size").asLong(), arrived::toString));
        assertTrue(arrived.path("traded").asLong() > 0, arrived::toString);
    }
}
