package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.cli.Endings.assertEnds;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Invitations, rights and removals outlast the restarts of a swarm. */
final class MembersStoryTest {
    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void begin() throws IOException {
        testbed = Checkout.story(directory);
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    @Test
    @Tag("members")
    void aSwarmGoesOnAsItWas() throws Exception {
        Path second = Files.copy(Checkout.MODEL, directory.resolve("tales.gguf"));
        Files.write(second, new byte[32], StandardOpenOption.APPEND);
        var kitchen = testbed.on("kitchen").up(Checkout.MODEL.toString(), second.toString(), "--private");
        kitchen.awaitLine("tales.gguf is ready on this machine alone");
        try (var api = new Streams(kitchen.api(), 5, false, "tales.gguf")) {
            assertFalse(api.begin(1).texts().getFirst().isEmpty());
        }
        String once = kitchen.attempt("invite", "--right", "ask", "--uses", "1", "--json")
                .json()
                .path("code")
                .asString();
        String brief = kitchen.invitation("--expires", "1s");
        var porch = testbed.on("porch").join(once);
        porch.awaitLine("this machine may ask the model");
        var shelf = testbed.on("shelf").join(kitchen.invitation("--right", "files"));
        shelf.awaitLine("the whole model is here");
        assertFalse(
                shelf.machine().out().contains("page and API"), shelf.machine().out());
        assertEnds(testbed.on("late").join(once).machine(), 1, "used up: it was for one machine");
        assertEnds(testbed.on("late").join(brief).machine(), 1, "the invitation expired at");
        assertEnds(porch.attempt("invite"), 1, "only the owner of \"kitchen\" can do that");
        assertEnds(kitchen.attempt("remove", "nobody"), 1, "no member is called 'nobody'");
        assertEnds(kitchen.attempt("leave"), 1, "owns \"kitchen\" and cannot leave");

        List<String> expected;
        try (var api = new Streams(porch.api(), 20)) {
            expected = api.begin(1).texts();
        }
        assertGivesItsPageTheModel(porch);
        porch.crash();
        shelf.crash();
        assertEnds(kitchen.attempt("remove", "shelf"), 0, "shelf is removed");
        String leaked = kitchen.invitation();
        JsonNode blind = kitchen.attempt("invite", "--no-standby", "--json").json();
        assertEnds(kitchen.attempt("invite", "--withdraw", leaked), 0, "withdrawn: ");
        assertEnds(testbed.on("late").join(leaked).machine(), 1, "the invitation was withdrawn");
        kitchen.crash();
        String listed = kitchen.attempt("invite", "--list").out();
        assertTrue(
                listed.matches("(?s)ID.* ask +1/1 +used up +porch\\R"
                        + blind.path("id").asString() + " +compute, no standby +0/10 +2[34] h left"),
                listed);
        assertEnds(
                kitchen.attempt("invite", "--withdraw", "all"),
                0,
                blind.path("id").asString());
        assertEnds(
                testbed.on("porch")
                        .up(Checkout.MODEL.toString(), "--store", ".shoal/join")
                        .machine(),
                2,
                "a swarm has one owner");

        kitchen.up();
        kitchen.awaitLine("starting \"kitchen\", a private swarm");
        kitchen.awaitLine("ready on ");
        assertEnds(testbed.on("late").join(blind.path("code").asString()).machine(), 1, "the invitation was withdrawn");
        porch.join();
        try (var api = new Streams(porch.api(), 20)) {
            assertEquals(expected, api.begin(1).texts());
        }
        assertEnds(testbed.on("shelf").join().machine(), 1, "has removed this machine");
        assertEnds(porch.attempt("leave"), 0, "This machine has left \"kitchen\"");
        assertEnds(porch.machine(), 0, "left \"kitchen\"");
        assertEquals(1, kitchen.attempt("members", "--json").json().size());
    }

    /** A machine that only asks has no piece, and gets them from the others. */
    private static void assertGivesItsPageTheModel(Computer machine) throws IOException {
        try (InputStream models = URI.create(machine.api() + "/models").toURL().openStream()) {
            String digest =
                    Checkout.JSON.readTree(models).at("/data/0/meta/digest").asString();
            try (InputStream file = URI.create(machine.api() + "/shoal/copies/" + digest + "/file")
                    .toURL()
                    .openStream()) {
                assertArrayEquals(Files.readAllBytes(Checkout.MODEL), file.readAllBytes());
            }
        }
    }
}
