package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.codec.metainfo.Pieces;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.ModelFileStore;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Nothing takes a model's last living copy unasked, and what is said of its copies counts only the machines that are on. */
@Tag("copies")
final class LastCopyStoryTest {
    private static final String COMPUTES_NOTHING = "--set=compute.memoryBytes=1000000";
    private static final String NO_ROOM = "--set=store.quotaBytes=100000";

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

    /** A variant of the bundled model in this machine's home, which it pulls. */
    private static Path pull(Computer machine, String name, int variant) throws IOException {
        Path file = Files.write(machine.home.resolve(name), Checkout.variant(variant));
        machine.command("pull", file.toString());
        return file;
    }

    private static String ask(Computer machine, String model) {
        return machine.request(
                        "POST", "/v1/completions", "{\"model\":\"" + model + "\",\"prompt\":\"Once\",\"max_tokens\":3}")
                .body();
    }

    private static void assertAnswers(Computer machine, String model) {
        String said = ask(machine, model);
        assertTrue(said.contains("\"choices\""), said);
    }

    private void awaitRow(Computer machine, String row) throws Exception {
        Testbed.await(
                () -> machine.command("status").replaceAll(" +", " ").lines().anyMatch(row::equals),
                () -> "no row \"" + row + "\" in:\n" + machine.command("status") + testbed.said());
    }

    /** The laptop alone computes, and has room for one model. It has mirrored the first before its limit is set. */
    private Computer laptopWithRoomForOne(Computer desk) throws Exception {
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        desk.awaitOutput("any machine", "status");
        laptop.command("config", "set", "disk", String.valueOf(Files.size(Checkout.MODEL) * 3 / 2));
        return laptop;
    }

    @Test
    void aRequestEvictsAnotherModelOnlyWhileALivingMachineHasThat() throws Exception {
        Computer desk = testbed.on("desk").up(COMPUTES_NOTHING).awaitStart();
        Path own = pull(desk, "own.gguf", 1);
        Computer laptop = laptopWithRoomForOne(desk);
        pull(desk, "other.gguf", 2);
        Files.delete(own);

        String refusal = ask(desk, "other.gguf");

        assertTrue(refusal.contains("own.gguf stays") && refusal.contains("shoal rm own.gguf"), refusal);
        awaitRow(desk, "own.gguf laptop any but laptop");
        Run byFile = laptop.attempt("rm", onlyFileOf(laptop));
        assertTrue(byFile.said().contains("is the last copy of own.gguf"), byFile::said);
        assertAnswers(desk, "own.gguf");

        pull(desk, "own.gguf", 1);
        desk.command("stop", "own.gguf");
        testbed.await(() -> ask(desk, "other.gguf").contains("\"choices\""));
        desk.awaitOutput("any but desk", "status");
    }

    private static String onlyFileOf(Computer member) {
        String[] files = member.home.resolve(".shoal/join/node/shards").toFile().list();
        assertEquals(1, files.length, () -> List.of(files).toString());
        return files[0];
    }

    @Test
    @Tag("deep")
    void theLastCopyOfAModelFromTheHubGoesOnlyWhileTheHubAnswers() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        Computer desk = testbed.on("desk").up(COMPUTES_NOTHING).awaitStart();
        desk.command("pull", LocalHub.REPOSITORY);
        Computer laptop = laptopWithRoomForOne(desk);
        pull(desk, "other.gguf", 2);
        hub.fault = exchange -> LocalHub.status(exchange, 404, "Server", "gone");
        CommandPeer.delete(desk.home.resolve(".cache/huggingface"));

        String refusal = ask(desk, "other.gguf");

        assertTrue(refusal.contains(LocalHub.REPOSITORY + " stays"), refusal);
        Run byFile = laptop.attempt("rm", onlyFileOf(laptop));
        assertTrue(byFile.said().contains("is the last copy of " + LocalHub.REPOSITORY), byFile::said);
        hub.fault = _ -> false;
        testbed.await(() -> ask(desk, "other.gguf").contains("\"choices\""));
    }

    @Test
    void aMirrorThatStaysOffDoesNotCountAndIsReplacedUntilItReturns() throws Exception {
        Computer desk = testbed.on("desk").up(NO_ROOM).awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        Computer visitor = testbed.on("visitor").join(desk.invitation()).awaitStart();
        Computer attic =
                testbed.on("attic").join(desk.invitation(), COMPUTES_NOTHING).awaitStart();
        pull(visitor, "own.gguf", 1);
        awaitRow(desk, "own.gguf laptop, visitor any machine");

        laptop.crash();
        awaitRow(desk, "own.gguf laptop (off), visitor any but visitor");
        JsonNode copies = attic.get("/v1/shoal/members").at("/copies/0");
        assertEquals("[\"visitor\"] [\"laptop\"]", copies.path("lost_with") + " " + copies.path("mirrors"));

        attic.crash();
        Path absences = attic.home.resolve(".shoal/join/models/absences.json");
        long yesterday = System.currentTimeMillis() - Duration.ofHours(25).toMillis();
        Files.writeString(absences, Files.readString(absences).replaceAll("\"since\":\\d+", "\"since\":" + yesterday));
        attic.restart().awaitStart();
        awaitRow(desk, "own.gguf laptop (off), visitor, attic any machine");

        attic.crash();
        laptop.restart().awaitStart();
        attic.restart().awaitStart();
        awaitRow(desk, "own.gguf laptop, visitor any machine");

        laptop.crash();
        awaitRow(desk, "own.gguf laptop (off), visitor any but visitor");
        String told = desk.attempt("remove", "visitor").said().replace('\n', ' ');
        assertTrue(told.contains("no whole copy of own.gguf: laptop has a copy, but is off."), told);
        awaitRow(desk, "own.gguf laptop (off) (needs laptop)");
        told = desk.attempt("remove", "laptop").said();
        assertTrue(told.contains("Without laptop the swarm has no whole copy of own.gguf"), told);
    }

    @Test
    @Tag("deep")
    void aNewModelIsMirroredAtOnceWhileTheStandbyAndTheOwnerAreOff() throws Exception {
        Computer desk = testbed.on("desk").up().awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        Computer visitor = testbed.on("visitor").join(desk.invitation()).awaitStart();
        Computer attic =
                testbed.on("attic").join(desk.invitation(), COMPUTES_NOTHING).awaitStart();
        visitor.awaitOutput("attic", "members");
        laptop.crash();
        desk.crash();

        pull(visitor, "own.gguf", 1);

        awaitRow(visitor, "own.gguf visitor, attic any machine");
        attic.crash();
        awaitRow(visitor, "own.gguf visitor, attic (off) any but visitor");
        String told = visitor.attempt("leave").said().replace('\n', ' ');
        assertTrue(told.contains("no whole copy of own.gguf: attic has a copy, but is off."), told);
    }

    @Test
    @Tag("deep")
    void aModelOfUpWhoseFileIsGoneOutlastsTheNextUp() throws Exception {
        Path first = Files.write(testbed.directory().resolve("first.gguf"), Checkout.variant(1));
        Computer desk = testbed.on("desk").up(first.toString());
        testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        desk.crash();
        Files.delete(first);

        desk.up(Checkout.MODEL.toString()).awaitStart();

        assertTrue(desk.machine().said().contains("first.gguf stays in the swarm"), desk::said);
        awaitRow(desk, "stories-q8_0.gguf desk, laptop any machine");
        assertAnswers(desk, "first.gguf");
    }

    @Test
    @Tag("deep")
    void aModelWhoseFileIsGoneOutlastsItsName() throws Exception {
        Path first = Files.write(testbed.directory().resolve("mine.gguf"), Checkout.variant(1));
        Computer desk = testbed.on("desk").up(first.toString());
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        desk.crash();
        Path moved = Files.move(first, desk.home.resolve("mine.gguf"));
        assertFalse(desk.up(moved.toString()).awaitStart().machine().said().contains("stays"), desk::said);
        awaitRow(desk, "mine.gguf desk, laptop any machine");
        desk.crash();
        Files.delete(moved);

        desk.up(Files.write(first, Checkout.variant(2)).toString()).awaitStart();

        awaitRow(desk, "mine-earlier.gguf laptop any but laptop");
        Path own = pull(desk, "own.gguf", 3);
        awaitRow(desk, "own.gguf desk, laptop any machine");
        pull(desk, "own.gguf", 4); // Who saves a file over another means to replace that.
        awaitRow(desk, "own.gguf desk, laptop any machine");
        assertFalse(desk.command("list").contains("own-earlier"));
        Files.delete(own);
        Path other = Files.write(laptop.home.resolve("own.gguf"), Checkout.variant(5));
        String told = laptop.attempt("pull", other.toString()).said();
        assertTrue(told.contains("stays as own-earlier.gguf"), told);
        told = desk.attempt("cp", "mine.gguf", "own-earlier.gguf").said();
        assertTrue(told.contains("stays as own-earlier-earlier.gguf"), told);
        assertAnswers(desk, "own-earlier-earlier.gguf");
    }

    @Test
    @Tag("deep")
    void anOriginalOnAMachineThatIsOffDoesNotFreeItsName() throws Exception {
        Computer desk = testbed.on("desk").up().awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        pull(laptop, "own.gguf", 1);
        awaitRow(desk, "own.gguf desk, laptop any machine");
        laptop.crash();
        awaitRow(desk, "own.gguf desk, laptop (off) any but desk");

        pull(desk, "own.gguf", 2);

        assertAnswers(desk, "own-earlier.gguf");
    }

    @Test
    @Tag("deep")
    void aLaterFileAtADeletedOriginalsPathOrOfUpLeavesTheLastCopy() throws Exception {
        Computer desk = testbed.on("desk").up().awaitStart();
        testbed.on("laptop").join(desk.invitation()).awaitStart();
        for (int variant = 1; variant < 3; variant++) {
            Path own = pull(desk, "own.gguf", variant);
            awaitRow(desk, "own.gguf desk, laptop any machine");
            Files.delete(own);
            testbed.await(() -> !desk.command("status").replaceAll(" +", " ").contains("own.gguf desk, laptop any m"));
        }
        assertAnswers(desk, "own-earlier.gguf");
        desk.crash();

        desk.up(Files.write(testbed.directory().resolve("own.gguf"), Checkout.variant(3))
                        .toString())
                .awaitStart();

        assertAnswers(desk, "own-earlier2.gguf");
    }

    @Test
    @Tag("deep")
    void aProjectorWhoseFileIsDeletedStaysOnItsMirror() throws Exception {
        Path model = testbed.directory().resolve("models/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        Computer desk = testbed.on("desk").up(model.toString());
        testbed.on("laptop").join(desk.invitation()).awaitStart();
        awaitRow(desk, "seeing.gguf desk, laptop any machine");
        desk.crash();
        Files.delete(model.resolveSibling("mmproj-F32.gguf"));

        desk.restart().awaitStart().command("cp", "seeing.gguf", "eye");

        assertTrue(desk.command("show", "eye").contains("vision"));
    }

    @Test
    void aNewFileOfTheSameNameDoesNotReplaceTheMirrorOfACopy() throws Exception {
        Path file = Files.copy(Checkout.MODEL, testbed.directory().resolve("mine.gguf"));
        Computer desk = testbed.on("desk").up(file.toString(), COMPUTES_NOTHING);
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        desk.command("cp", "mine.gguf", "backup");
        laptop.crash();
        desk.crash();
        Files.delete(file);
        Files.write(file, Checkout.variant(1));

        desk.restart().awaitStart().awaitOutput("\"size\":" + Files.size(file), "list", "--json");
        laptop.restart().awaitStart();

        awaitRow(desk, "mine.gguf desk, laptop any machine");
        awaitRow(desk, "backup laptop any but laptop");
    }

    @Test
    @Tag("deep")
    void aLargeSwarmSharesOneSurveyAndFindsItsSecondMirrorAnywhere() throws Exception {
        Computer desk = testbed.on("desk").up(NO_ROOM, "--log-level=debug").awaitStart();
        var room = new ArrayList<Computer>();
        for (int number = 1; number < 7; number++) {
            room.add(testbed.on("pc" + number)
                    .join(
                            desk.invitation(),
                            COMPUTES_NOTHING,
                            "--log-level=debug",
                            number == 2 || number == 3 ? "--set=store.quotaBytes=0" : NO_ROOM)
                    .awaitStart());
        }
        Computer last = room.getLast();
        pull(last, "own.gguf", 1);
        awaitRow(desk, "own.gguf pc2, pc3, pc6 any machine");
        List<Computer> pages = room.subList(0, 5);
        for (Computer page : pages) { // A first look does not wait long for the keeper's survey.
            testbed.await(
                    () -> page.get("/v1/shoal/members").at("/copies/0/machines").size() == 3);
        }
        List<Long> before = pages.stream().map(LastCopyStoryTest::surveysOfAll).toList();
        long atDesk = surveysOfAll(desk);
        long begun = System.nanoTime();

        for (int look = 0; look < 10; look++) {
            for (Computer page : pages) {
                assertEquals(
                        3,
                        page.get("/v1/shoal/members").at("/copies/0/machines").size());
                assertEquals(
                        3,
                        page.get("/v1/shoal/models?recent=true")
                                .at("/models/0/disks")
                                .size());
            }
        }

        assertEquals(before, pages.stream().map(LastCopyStoryTest::surveysOfAll).toList());
        assertNotEquals(0, atDesk);
        assertFalse(surveysOfAll(desk) - atDesk
                > 1 + Duration.ofNanos(System.nanoTime() - begun).toMinutes());
    }

    private static long surveysOfAll(Computer machine) {
        return machine.machine()
                .said()
                .lines()
                .filter(line -> line.contains("asking 7 machines for their disks"))
                .count();
    }

    @Test
    void aMirrorThatEndedRightAfterItsLastPieceFinishesItsCopy() throws Exception {
        Computer desk = testbed.on("desk");
        Computer laptop = testbed.on("laptop");
        laptop.command("join", Computer.code(desk.command("up", "-d")), "-d");
        laptop.command("down");
        Path file = pull(desk, "tales.gguf", 2);
        byte[] bytes = Files.readAllBytes(file);
        Path root = laptop.home.resolve(".shoal/join/node");
        try (var store = ModelFileStore.open(root, BlockHasher.plain())) {
            Metainfo copy = new FileHasher(store.hasher()).hash(file);
            store.begin(copy);
            Pieces pieces = copy.pieces();
            for (int piece = 0; piece < pieces.count(); piece++) {
                var data = ByteBuffer.wrap(bytes, (int) pieces.offsetOf(piece), pieces.sizeOf(piece));
                assertTrue(store.pieces().write(copy.piecesRoot(), piece, data));
            }
        }

        laptop.command("join", "-d");

        Testbed.await(() -> Files.exists(root.resolve("shards/tales.gguf")), () -> "the copy is still a partial file");
    }
}
