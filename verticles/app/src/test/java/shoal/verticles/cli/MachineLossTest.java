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

/** A swarm loses a member, its owner, or its last administrator, and its model answers all the same. */
@Tag("stories")
final class MachineLossTest {
    private static final int TOKENS = 20;

    private TestSwarm swarm;

    @BeforeEach
    void begin(@TempDir Path directory) throws IOException {
        swarm = new TestSwarm(directory);
    }

    @AfterEach
    void end() throws Exception {
        swarm.close();
    }

    @Test
    void anAnswerSurvivesTheCrashOfOneOfThreeMachines() throws Exception {
        var desk = swarm.up("desk", "--set=coordinator.nodes=3", Program.WITHOUT_DRAFTS);
        swarm.join("laptop", desk.invitation());
        var attic = swarm.join("attic", desk.invitation());
        try (Streams client = desk.awaitLine("attic (layers ").client(300)) {
            Streams.UnderWay answer = client.begin(1);
            answer.awaitAll();
            attic.crash();

            assertTrue(answer.told().getFirst().last().at("/shoal/recoveries").asInt() > 0);
            assertEquals(List.of(desk.answer(300)), answer.texts());
        }
    }

    @Test
    @Tag("promise")
    void anAdministratorRemovesTheOwnerAndAMemberFoundsASuccessor() throws Exception {
        var desk = swarm.up("desk");
        var anna = swarm.join("anna", desk.invitation()).awaitLine("the whole model is here");
        var ben = swarm.join("ben", desk.invitation());
        String expected = ben.answer(TOKENS);
        assertTrue(desk.command("admin", "add", "ben").startsWith("ben is an administrator"));
        ben.awaitOutput(", admin", "members");
        String refusal =
                anna.attempt("up", "--successor", "--listen-addr=127.0.0.1").said();
        assertTrue(refusal.contains("is online and administers"), refusal);
        desk.crash();

        ben.command("config", "set", "context", "300");
        var shelf = swarm.join("shelf", ben.invitation("--right", "files")).awaitLine("the whole model is here");
        ben.command("remove", "desk");
        assertEquals(expected, anna.answer(TOKENS));
        anna.awaitOutput("300", "config", "get", "context");
        Program.Running stolen = desk.start("up").machine();
        assertEquals(1, stolen.awaitExit(), stolen.said());
        assertTrue(stolen.said().contains("has removed this machine"), stolen.said());

        ben.crash();
        List<String> before = modelFiles(shelf.home);
        assertEquals(1, before.size(), before::toString);
        anna.awaitOutput("offline", "members");
        anna.start("up", "--successor", "--name=anna");
        shelf.start("join", anna.invitation()).awaitLine("goes on under anna");
        assertEquals(expected, shelf.answer(TOKENS));
        assertEquals(before, modelFiles(shelf.home));
        assertTrue(anna.command("members").contains("shelf"), "a follower keeps its name");
        assertEquals("300", anna.command("config", "get", "context"));
    }

    @Test
    @Tag("promise")
    void aMembersCommandsWorkOrNameTheOwnerWhileThatIsOff() throws Exception {
        var desk = swarm.up("desk");
        var laptop = swarm.join("laptop", desk.invitation()).awaitLine("the whole model is here");
        assertTrue(desk.command("people", "add", "Ann").contains("/join#"));
        assertEquals("Ann may chat and manage models.", desk.command("people", "set", "Ann", "--manage"));
        laptop.awaitOutput("manage", "people");
        assertTrue(laptop.command("plan", Program.MODEL.toString()).contains("desk"));
        desk.crash();

        laptop.awaitOutput("offline", "status");
        laptop.awaitOutput("ready", "status");
        assertFalse(laptop.answer(TOKENS).isEmpty());
        assertTrue(laptop.command("invite", "--page").contains("#own="));
        assertFalse(laptop.command("config", "set", "keep-alive", "1h").contains("next start"));
        for (String words : List.of("invite", "remove desk", "admin add laptop", "people remove Ann")) {
            String said = laptop.attempt(words.split(" ")).said();
            assertTrue(said.contains("run it on desk"), said);
        }
        assertTrue(laptop.command("leave").contains("The owner was not told"));
        assertEquals(0, laptop.machine().awaitExit());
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
