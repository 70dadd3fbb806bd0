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
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** A swarm loses a member, its owner, or its last administrator, and its model answers all the same. */
@Tag("stories")
final class LossStoryTest {
    private static final int TOKENS = 20;
    private static final String MODEL = Checkout.MODEL.toString();

    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws IOException {
        testbed = Checkout.story(directory);
    }

    @AfterEach
    void end() throws Exception {
        testbed.close();
    }

    @Test
    void anAnswerSurvivesTheCrashOfOneOfThreeMachines() throws Exception {
        testbed.withOptions(Checkout.FIVE_LAYERS);
        var desk = testbed.on("desk").up(MODEL, Checkout.WITHOUT_DRAFTS);
        var laptop = testbed.on("laptop").join(desk.invitation());
        var attic = testbed.on("attic").join(desk.invitation()).awaitStart();
        try (Streams client = new Streams(desk.awaitLine("ready on "), 300)) {
            Computer victim = serves(client, attic) ? attic : laptop;
            Streams.UnderWay answer = client.begin(1);
            answer.awaitAll();
            victim.crash();

            assertTrue(answer.told().getFirst().last().at("/shoal/recoveries").asInt() > 0);
            assertEquals(List.of(Streams.answer(desk, 300)), answer.texts());
        }
    }

    @Test
    void anAdministratorRemovesTheOwnerAndAMemberFoundsASuccessor() throws Exception {
        var desk = testbed.on("desk").up(MODEL);
        var anna = testbed.on("anna").join(desk.invitation()).awaitLine("the whole model is here");
        var ben = testbed.on("ben").join(desk.invitation());
        String expected = Streams.answer(ben, TOKENS);
        assertTrue(desk.command("admin", "add", "ben").startsWith("ben is an administrator"));
        ben.awaitOutput(", admin", "members");
        String refusal =
                anna.attempt("up", "--successor", "--listen-addr=127.0.0.1").said();
        assertTrue(refusal.contains("is online and administers"), refusal);
        desk.crash();

        ben.command("config", "set", "context", "300");
        var shelf = testbed.on("shelf").join(ben.invitation("--right", "files")).awaitLine("the whole model is here");
        ben.command("remove", "desk");
        assertEquals(expected, Streams.answer(anna, TOKENS));
        anna.awaitOutput("300", "config", "get", "context");
        Run stolen = desk.up().machine();
        assertEquals(1, stolen.awaitExit(), stolen.said());
        assertTrue(stolen.said().contains("has removed this machine"), stolen.said());

        ben.crash();
        List<String> before = modelFiles(shelf.home);
        assertEquals(1, before.size(), before::toString);
        anna.awaitOutput("offline", "members");
        anna.up("--successor");
        shelf.join(anna.invitation()).awaitLine("goes on under anna");
        assertEquals(expected, Streams.answer(shelf, TOKENS));
        assertEquals(before, modelFiles(shelf.home));
        assertTrue(anna.command("members").contains("shelf"), "a follower keeps its name");
        assertEquals("300", anna.command("config", "get", "context"));
    }

    @Test
    void aMembersCommandsWorkOrNameTheOwnerWhileThatIsOff() throws Exception {
        var desk = testbed.on("desk").up(MODEL);
        var laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        assertTrue(desk.command("people", "add", "Ann").contains("/join#"));
        assertEquals("Ann may chat and manage models.", desk.command("people", "set", "Ann", "--manage"));
        laptop.awaitOutput("manage", "people");
        assertTrue(laptop.command("plan", MODEL).contains("desk"));
        desk.crash();

        laptop.awaitOutput("offline", "status");
        laptop.awaitOutput("ready", "status");
        assertFalse(Streams.answer(laptop, TOKENS).isEmpty());
        assertTrue(laptop.command("invite", "--page").contains("#own="));
        assertFalse(laptop.command("config", "set", "keep-alive", "1h").contains("next start"));
        for (String words : List.of("invite", "remove desk", "admin add laptop", "people remove Ann")) {
            String said = laptop.attempt(words.split(" ")).said();
            assertTrue(said.contains("run it on desk"), said);
        }
        assertTrue(laptop.command("leave").contains("The owner was not told"));
        assertEquals(0, laptop.machine().awaitExit());
    }

    private static boolean serves(Streams client, Computer member) throws Exception {
        return client.swarm()
                .path("nodes")
                .valueStream()
                .anyMatch(node -> node.path("name").asString("").equals(member.name)
                        && node.path("state").asString().equals("serving"));
    }

    /** With the size and the time of each. */
    private static List<String> modelFiles(Path home) throws IOException {
        try (Stream<Path> all = Files.walk(home)) {
            return all.filter(file -> file.toString().endsWith(".gguf"))
                    .map(file -> file + " " + file.toFile().length() + " "
                            + file.toFile().lastModified())
                    .sorted()
                    .toList();
        }
    }
}
