package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/** A desk that has run {@code shoal up}, and a laptop that has joined it, both on loopback. */
final class TwoMachines implements AutoCloseable {
    /** For {@code up}: each of the two computes some layers. */
    static final String SPLIT = "--set=coordinator.nodes=2";

    final Program program;
    final Program.Running desk;
    final Program.Running laptop;
    private final Path directory;

    /** @param ofDesk further words of {@code up} */
    TwoMachines(Path directory, String... ofDesk) {
        this.directory = directory;
        program = new Program(directory);
        try {
            desk = start(
                    "desk", Stream.concat(Stream.of("up"), Stream.of(ofDesk)).toList());
            laptop = start("laptop", List.of("join", JoinIT.code(desk.awaitLine("shoal join sh1-"))));
            JoinIT.api(laptop);
        } catch (RuntimeException | AssertionError failure) {
            program.close();
            throw failure;
        }
    }

    private Program.Running start(String name, List<String> words) {
        var all = new ArrayList<>(words);
        all.addAll(List.of(
                store(name),
                "--name=" + name,
                "--port=0",
                "--listen-addr=127.0.0.1",
                "--set=compute.device=cpu",
                "--log-level=info"));
        return program.start(name, all.toArray(String[]::new));
    }

    private String store(String name) {
        return "--store=" + directory.resolve("stores").resolve(name);
    }

    /** Runs a command on one of them, to its end. */
    Program.Running attempt(Program.Running machine, String... words) {
        return program.run(
                "command",
                Stream.concat(Stream.of(words), Stream.of(store(machine.name))).toArray(String[]::new));
    }

    /** The same for one that must succeed. Returns what it has printed. */
    String command(Program.Running machine, String... words) {
        Program.Running command = attempt(machine, words);
        assertEquals(0, command.awaitExit(), () -> command.said() + logs());
        return command.out().strip();
    }

    /** Streams a completion or a chat from the desk, and kills the laptop, which must have had layers, at the first text. */
    String answerThroughAKill(String path, ObjectNode request) throws IOException, InterruptedException {
        ChatApi.send(
                desk,
                path,
                request.deepCopy().put("max_tokens", 1),
                reply -> assertEquals(
                        2,
                        Set.copyOf(reply.at("/shoal/stages").findValuesAsString("node"))
                                .size(),
                        this::logs));
        var text = new StringBuilder();
        ChatApi.send(desk, path, request.put("stream", true), event -> {
            text.append(event.at("/choices/0/text").asString(""))
                    .append(event.at("/choices/0/delta/content").asString(""));
            if (!text.isEmpty()) {
                laptop.process.destroyForcibly();
            }
        });
        return text.toString();
    }

    String logs() {
        return program.running().stream().limit(2).map(Program.Running::said).collect(Collectors.joining("\n"));
    }

    /** What resources/trained/record.py has recorded under this name. */
    static JsonNode recorded(String name) {
        return Program.JSON.readTree(trained(name + ".json")).path("cases");
    }

    static Path trained(String file) {
        return Program.REPOSITORY
                .resolve("verticles/app/src/test/resources/trained")
                .resolve(file);
    }

    @Override
    public void close() {
        program.close();
    }
}
