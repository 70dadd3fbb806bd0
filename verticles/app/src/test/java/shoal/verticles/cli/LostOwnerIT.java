package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** A swarm loses its owner, and later its last administrator. Its model answers after each. */
@Tag("deep")
@Tag("members")
final class LostOwnerIT {
    private static final int TOKENS = 20;

    @TempDir
    private Path directory;

    private Program program;

    private Program.Running start(String name, String... words) {
        return startUnnamed(
                name, Stream.concat(Stream.of(words), Stream.of("--name", name)).toArray(String[]::new));
    }

    private Program.Running startUnnamed(String name, String... words) {
        var all = new ArrayList<>(List.of(words));
        all.addAll(List.of("--port", "0", "--listen-addr", "127.0.0.1", "--set", "coordinator.warmUpSeconds=0"));
        return program.start(name, all.toArray(String[]::new));
    }

    private String run(String machine, String... words) {
        Program.Running command = program.run(machine, words);
        assertEquals(0, command.awaitExit(), command.said());
        return command.out();
    }

    private static List<String> answer(Program.Running machine) throws Exception {
        try (var api = new Streams(JoinIT.api(machine), TOKENS)) {
            return api.begin(1).texts();
        }
    }

    /** The size and the time of each of its models' files. */
    private static List<String> files(Program.Running machine) throws IOException {
        try (Stream<Path> all = Files.walk(machine.home)) {
            return all.filter(file -> file.toString().endsWith(".gguf"))
                    .map(file -> file + " " + file.toFile().length() + " "
                            + file.toFile().lastModified())
                    .sorted()
                    .toList();
        }
    }

    @Test
    void anAdministratorRemovesTheOwnerAndAMemberFoundsASuccessor() throws Exception {
        try (var all = new Program(directory)) {
            program = all;
            var desk = start("desk", "up", Program.MODEL.toString());
            String code = JoinIT.code(desk.awaitLine("shoal join sh1-"));
            var anna = start("anna", "join", code);
            anna.awaitLine("the whole model is here");
            var ben = start("ben", "join", code);
            List<String> expected = answer(ben);
            assertTrue(run("desk", "admin", "add", "ben").startsWith("ben is an administrator"));
            Program.await(() -> run("ben", "members").contains(", admin"), ben::said);
            assertTrue(program.run("anna", "up", "--successor").said().contains("is online and administers"));
            desk.kill();

            run("ben", "config", "set", "context", "300");
            var shelf = start("shelf", "join", JoinIT.code(run("ben", "invite", "--right", "files")));
            shelf.awaitLine("the whole model is here");
            run("ben", "remove", "desk");
            assertEquals(expected, answer(anna));
            assertEquals("300", run("anna", "config", "get", "context").strip());
            var stolen = start("desk", "up");
            assertEquals(1, stolen.awaitExit(), stolen.said());
            assertTrue(stolen.said().contains("has removed this machine"), stolen.said());

            ben.kill();
            List<String> before = files(shelf);
            assertEquals(1, before.size(), before::toString);
            Program.await(() -> run("anna", "members").contains("offline"), anna::said);
            var successor = start("anna", "up", "--successor");
            var follower = startUnnamed("shelf", "join", JoinIT.code(successor.awaitLine("shoal join sh1-")));
            follower.awaitLine("goes on under anna");
            assertEquals(expected, answer(follower));
            assertEquals(before, files(follower));
            assertTrue(run("anna", "members").contains("shelf"), "a follower keeps its name");
            assertEquals("300", run("anna", "config", "get", "context").strip());
        }
    }
}
