package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.stream.Stream;

/**
 * Machines of {@code up} and {@code join} on loopback, each with a home of its own, and with real arguments, QUIC, HTTP and disks. They
 * run within this JVM, where a leaked thread, socket or mapping fails the test. A deep group runs them as processes.
 */
final class TestSwarm implements AutoCloseable {
    private static final boolean BY_PROCESSES = Boolean.getBoolean("shoal.deep");

    private final Path directory;
    private final Program processes;
    private final Leftovers leftovers;
    private final List<JvmProcess> inJvm = new ArrayList<>();

    TestSwarm(Path directory) throws IOException {
        this.directory = directory;
        processes = new Program(directory);
        leftovers = new Leftovers(directory);
    }

    /** Founds a swarm with the bundled model. */
    Computer up(String name, String... options) throws IOException {
        return new Computer(name).start(with(List.of("up", Program.MODEL.toString(), "--name=" + name), options));
    }

    Computer join(String name, String invitation, String... options) throws IOException {
        return new Computer(name).start(with(List.of("join", invitation, "--name=" + name), options));
    }

    private static String[] with(List<String> words, String... more) {
        return Stream.concat(words.stream(), Stream.of(more)).toArray(String[]::new);
    }

    /** One home, and the machine that was last started in it. */
    final class Computer {
        final Path home;
        private final String name;
        private Program.Running machine;

        private Computer(String name) throws IOException {
            this.name = name;
            home = Files.createDirectories(directory.resolve(name));
        }

        /** Starts {@code up} or {@code join} here, also after a crash. */
        Computer start(String... words) throws IOException {
            machine = launch(
                    with(List.of(words), "--port=0", "--listen-addr=127.0.0.1", "--set=coordinator.warmUpSeconds=0"));
            return this;
        }

        Program.Running machine() {
            return machine;
        }

        /** Waits until the machine has printed this. */
        Computer awaitLine(String text) {
            machine.awaitLine(text);
            return this;
        }

        /** A new code, once the machine has started. */
        String invitation(String... options) throws IOException {
            return JoinIT.code(awaitLine("page and API").command(with(List.of("invite"), options)));
        }

        /** Runs a command to its end. */
        Program.Running attempt(String... words) throws IOException {
            Program.Running command = launch(words);
            command.closeInput();
            command.awaitExit();
            return command;
        }

        /** Runs a command that must succeed, and returns its output. */
        String command(String... words) throws IOException {
            Program.Running command = attempt(words);
            assertEquals(0, command.awaitExit(), () -> command.said() + "\n" + machine.said());
            return command.out().strip();
        }

        /** Repeats a command until its output has this text. */
        void awaitOutput(String text, String... words) throws Exception {
            Program.await(() -> command(words).contains(text), machine::said);
        }

        /** A client of its API, for answers of so many tokens. */
        Streams client(int tokens) {
            return new Streams(JoinIT.api(machine), tokens);
        }

        String answer(int tokens) throws Exception {
            try (Streams client = client(tokens)) {
                return client.begin(1).texts().getFirst();
            }
        }

        /** As kill -9. Within the JVM that holds for its peers, but its files are closed in order. */
        void crash() {
            machine.kill();
        }

        private Program.Running launch(String... words) throws IOException {
            Map<String, String> variables = Map.of(
                    "HOME",
                    home.toString(),
                    "SHOAL_STORE",
                    home.resolve(".shoal").toString(),
                    "SHOAL_DEVICE",
                    "cpu");
            if (BY_PROCESSES) {
                variables.forEach(processes::environment);
                return processes.start(name, words);
            }
            inJvm.add(new JvmProcess(home, variables, List.of(words), machine == null ? null : machine.process));
            return new Program.Running(name, inJvm.getLast(), home);
        }
    }

    @Override
    public void close() throws Exception {
        processes.close();
        inJvm.forEach(Process::destroyForcibly);
        List<ThreadGroup> threads = inJvm.stream().map(each -> each.threads).toList();
        var left = new AtomicReference<List<String>>();
        Program.await(
                () -> {
                    left.set(leftovers.find(threads));
                    return left.get().isEmpty();
                },
                () -> "left behind:\n" + String.join("\n", left.get()));
    }
}
