package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import java.util.Arrays;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** After a fault of a file or of its machine, a request is answered or told the cause, and the remedy that it is told works. */
@Tag("waits")
final class WaitsStoryTest {
    private final LocalHub hub = new LocalHub();
    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws IOException {
        testbed = Checkout.story(directory).variable("HF_ENDPOINT", hub.endpoint());
    }

    @AfterEach
    void end() {
        hub.close();
        testbed.close();
    }

    private static HttpResponse<String> ask(Computer machine) {
        return machine.request("POST", "/v1/completions", "{\"prompt\":\"Once\",\"max_tokens\":3}");
    }

    private static void assertRefuses(Computer machine, String cause) {

        String said = ask(machine).body();

        assertTrue(said.contains("cannot be loaded") && said.contains(cause), said);
    }

    private static void assertAnswers(Computer machine) {
        String said = ask(machine).body();
        assertTrue(said.contains("\"choices\""), said);
    }

    @ParameterizedTest
    @CsvSource({"up, deleted", "up, cut short", "pull, saved again", "pull, a folder", "pull, rotten"})
    void aFileThatHasChangedIsNamed(String command, String fault) throws Exception {
        Path file = Files.copy(Checkout.MODEL, testbed.directory().resolve("mine.gguf"));
        Computer desk = testbed.on("desk");
        if (command.equals("up")) {
            desk.up(file.toString())
                    .awaitLine("ready on ")
                    .awaitOutput("\"size\":" + Files.size(Checkout.MODEL), "list", "--json");
            desk.command("stop", "mine.gguf");
        } else {
            desk.up().awaitStart().command("pull", file.toString());
        }
        byte[] other = Files.readAllBytes(file);
        other[other.length / 2]++;
        if (fault.equals("rotten")) {
            desk.crash();
            FileTime before = Files.getLastModifiedTime(file);
            Files.setLastModifiedTime(Files.write(file, other), before);
            ask(desk.restart());
            desk.awaitLog("is damaged");
        } else {
            Files.delete(file);
            switch (fault) {
                case "saved again" -> Files.write(file, other);
                case "cut short" -> Files.write(file, Arrays.copyOf(other, other.length / 2));
                case "a folder" -> Files.createDirectory(file);
                default -> {}
            }
        }
        testbed.await(() -> ask(desk).statusCode() != 200); // Layers that are still in memory need no file.
        assertRefuses(desk, "changed, moved or deleted");
        Files.copy(Checkout.MODEL, file, StandardCopyOption.REPLACE_EXISTING);
        desk.command("pull", file.toString());
        assertAnswers(desk);
    }

    @Test
    void theListAndTheStandbyFollowAFileOfUpThatIsSavedAgain() throws Exception {
        Path file = Files.copy(Checkout.MODEL, testbed.directory().resolve("mine.gguf"));
        Computer desk = testbed.on("desk").up(file.toString());
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        String before = Streams.answer(laptop, 100);
        Files.copy(Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf"), file, StandardCopyOption.REPLACE_EXISTING);
        laptop.awaitOutput("\"size\":" + Files.size(file), "list", "--json");
        laptop.awaitOutput("any machine", "status");
        assertNotEquals(before, Streams.answer(laptop, 100));
    }

    @Test
    void aFileThatIsWrittenOverWhileLoadedIsServedAsItIsNow() throws Exception {
        Path file = Files.copy(Checkout.MODEL, testbed.directory().resolve("mine.gguf"));
        Computer desk = testbed.on("desk").up(file.toString()).awaitLine("ready on ");
        desk.awaitOutput("\"size\":" + Files.size(file), "list", "--json");
        assertAnswers(desk);
        byte[] other = Files.readAllBytes(file);
        other[other.length / 2]++;
        Files.write(file, other, StandardOpenOption.WRITE);
        // The node leaves for a moment, and one of so many clients asks just then.
        try (var clients = Executors.newThreadPerTaskExecutor(desk.threads())) {
            Callable<List<String>> thrice =
                    () -> Stream.generate(() -> ask(desk).body()).limit(3).toList();
            for (Future<List<String>> client : clients.invokeAll(Collections.nCopies(8, thrice))) {
                for (String said : client.get()) {
                    assertTrue(said.matches("(?s).*(\"choices\"|changed|overwritten|written over).*"), said);
                }
            }
        }
        assertAnswers(desk);
    }

    @Test
    void aFileThatWasOnlyTouchedIsCheckedAndServed() throws Exception {
        Path file = Files.copy(Checkout.MODEL, testbed.directory().resolve("mine.gguf"));
        Computer desk = testbed.on("desk").up().awaitStart();
        desk.command("pull", file.toString());
        Files.setLastModifiedTime(file, FileTime.fromMillis(1_000_000));
        assertAnswers(desk);
    }

    @Test
    void anEmptiedCacheIsNamedBeforeAndAfterARestart() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        Computer desk = testbed.on("desk").up().awaitStart();
        desk.command("pull", LocalHub.REPOSITORY);
        CommandPeer.delete(desk.home.resolve(".cache/huggingface"));
        assertRefuses(desk, "Pull it again");
        assertRefuses(desk.restart(), "Pull it again");
        desk.command("pull", LocalHub.REPOSITORY);
        assertAnswers(desk);
    }

    @Test
    void aStandbyWithAPartOfTheModelSaysSoAndNamesTheMachineThatItNeeds() throws Exception {
        Computer desk = testbed.on("desk").up(Checkout.MODEL.toString());
        Computer laptop = testbed.on("laptop")
                .join(desk.invitation(), "--set=store.quotaBytes=2000000")
                .awaitStart();
        laptop.awaitOutput("any but desk", "status");
        assertTrue(laptop.command("members").matches("(?s).*standby, copy \\d\\d? %.*"));
        laptop.crash();
        desk.crash();
        assertRefuses(laptop.join(), "it needs desk, which is off");
        String status = laptop.command("status");
        assertTrue(status.contains("it needs desk") && !status.contains("opens layers"), status);
        desk.restart().awaitStart().awaitOutput("any machine", "status");
        assertAnswers(laptop);

        Path own = Files.write(laptop.home.resolve("own.gguf"), Checkout.variant(2));
        desk.crash();
        laptop.command("pull", own.toString());
        laptop.crash();
        assertTrue(laptop.attempt("leave").said().contains("Without laptop the swarm has no whole copy of own.gguf."));
    }

    @Test
    void layersComeFromTheHubUnlessThatFails() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        Computer desk = testbed.on("desk").up().awaitStart();
        desk.command("pull", LocalHub.REPOSITORY);
        Computer laptop =
                testbed.on("laptop").join(desk.invitation(), "--no-standby").awaitStart();
        desk.awaitOutput("\"laptop\"", "list", "--json");
        hub.fault = exchange -> LocalHub.status(exchange, 503, "Server", "down");
        CommandPeer.delete(desk.home.resolve(".cache/huggingface"));
        assertRefuses(laptop, "The hub cannot help");
        hub.fault = _ -> false;
        testbed.await(() -> ask(laptop).body().contains("\"choices\""));
    }

    @ParameterizedTest
    @ValueSource(strings = {"models/links", "models", "node/shards", "node/known"})
    void aFolderOfTheStoreThatWasClearedAwayIsMadeAgain(String folder) throws Exception {
        Computer desk =
                testbed.on("desk").up("--set=compute.memoryBytes=1000000").awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        desk.command("pull", Checkout.MODEL.toString());
        laptop.awaitOutput("any machine", "status");
        CommandPeer.delete(desk.home.resolve(".shoal/up").resolve(folder));
        CommandPeer.delete(laptop.home.resolve(".shoal/join").resolve(folder));
        assertAnswers(desk);
        testbed.await(() -> laptop.command("status").contains("any machine"));
    }

    @Test
    void aDiskWithoutRoomForItsLayersIsNamed() throws Exception {
        Computer desk =
                testbed.on("desk").up("--set=compute.memoryBytes=1000000").awaitStart();
        desk.command("pull", Checkout.MODEL.toString());
        String said = ask(testbed.on("laptop").join(desk.invitation(), "--set=store.quotaBytes=1000000"))
                .body();

        assertTrue(said.contains("laptop") && said.contains("quota"), said);
    }

    @Test
    void aPrivateSwarmsMemberIsToldToo() throws Exception {
        Path file = Files.copy(Checkout.MODEL, testbed.directory().resolve("mine.gguf"));
        Computer desk = testbed.on("desk").up("--private").awaitStart();
        desk.command("pull", file.toString());
        Computer guest =
                testbed.on("guest").join(desk.invitation("--right", "ask")).awaitStart();
        Files.delete(file);
        assertRefuses(guest, "changed, moved or deleted");
    }

    @Test
    void aPullMendsAFileThatIsStillBeingChecked() throws Exception {
        Path file = testbed.directory().resolve("mine.gguf");
        Computer desk = testbed.on("desk").up().awaitStart();
        for (int turn = 0; turn < 6; turn++) {
            Files.deleteIfExists(file);
            desk.command(
                    "pull", Files.write(file, Checkout.variant(1 + turn % 2)).toString());
        }
        assertAnswers(desk);
    }
}
