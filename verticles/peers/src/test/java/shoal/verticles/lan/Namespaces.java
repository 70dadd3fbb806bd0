package shoal.verticles.lan;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.fail;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/** Machines as Linux network namespaces, which have no way to the real network. The test is skipped where none can be made. */
public final class Namespaces implements AutoCloseable {
    private static final AtomicInteger COUNT = new AtomicInteger();

    private final String prefix = "shoal-" + ProcessHandle.current().pid() + "-" + COUNT.incrementAndGet() + "-";
    private final List<String> machines = new ArrayList<>();
    private final List<Process> processes = new ArrayList<>();

    public Namespaces(String... names) throws IOException, InterruptedException {
        for (String name : names) {
            assumeTrue(succeeds("ip netns add " + prefix + name), "network namespaces need Linux, root and iproute2");
            machines.add(name);
            run(name, "ip link set lo up");
        }
    }

    public static boolean succeeds(String script) throws InterruptedException {
        try {
            return new ProcessBuilder("sh", "-c", script)
                            .redirectErrorStream(true)
                            .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                            .start()
                            .waitFor()
                    == 0;
        } catch (IOException noShell) {
            return false;
        }
    }

    /** Joins two machines by a cable. Each end is named after the machine at the other end; an empty address sets none. */
    public void cable(String a, String addressOfA, String b, String addressOfB)
            throws IOException, InterruptedException {
        run(a, "ip link add name " + b + " type veth peer name " + a + " netns " + prefix + b);
        raise(a, b, addressOfA);
        raise(b, a, addressOfB);
    }

    private void raise(String machine, String link, String address) throws IOException, InterruptedException {
        run(
                machine,
                (address.isEmpty() ? "" : "ip addr add " + address + " brd + dev " + link + "; ") + "ip link set dev "
                        + link + " up");
    }

    /** Runs a shell script to its end, and returns what it printed. */
    public String run(String machine, String script) throws IOException, InterruptedException {
        Process process = launch(machine, List.of("sh", "-ec", script));
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertEquals(0, process.waitFor(), script + ": " + output);
        return output;
    }

    public Program start(String machine, List<String> command) throws IOException {
        return new Program(launch(machine, command));
    }

    /** Starts a class of the tests. */
    public Program java(String machine, Class<?> main, String... arguments) throws IOException {
        var command = new ArrayList<>(List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-cp",
                System.getProperty("java.class.path"),
                main.getName()));
        command.addAll(List.of(arguments));
        return start(machine, command);
    }

    /** The words that run a command on a machine. */
    public List<String> on(String machine, List<String> command) {
        var all = new ArrayList<>(List.of("ip", "netns", "exec", prefix + machine));
        all.addAll(command);
        return all;
    }

    /** Kills every process of a machine, also those that have left their parents, and waits until they are gone. */
    public void cutPower(String machine) throws InterruptedException {
        succeeds("while all=$(ip netns pids " + prefix + machine + ") && [ -n \"$all\" ]; do kill -9 $all; done");
    }

    private Process launch(String machine, List<String> command) throws IOException {
        Process process = new ProcessBuilder(on(machine, command))
                .redirectErrorStream(true)
                .start();
        processes.add(process);
        return process;
    }

    @Override
    public void close() throws InterruptedException {
        for (Process process : processes) {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly().waitFor();
        }
        for (String machine : machines) {
            cutPower(machine);
            succeeds("ip netns del " + prefix + machine);
        }
    }

    /** A running process and the lines that it prints. */
    public static final class Program {
        private final Process process;
        private final LinkedBlockingQueue<String> unread = new LinkedBlockingQueue<>();
        private final List<String> all = new CopyOnWriteArrayList<>();

        private Program(Process process) {
            this.process = process;
            Thread.ofPlatform().daemon().start(() -> {
                try (var lines = process.inputReader(StandardCharsets.UTF_8)) {
                    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                        all.add(line);
                        unread.add(line);
                    }
                } catch (IOException killed) {
                    all.add(killed.toString());
                }
            });
        }

        public Process process() {
            return process;
        }

        public String output() {
            return String.join("\n", all);
        }

        /** Returns the next line that contains the text. */
        public String await(String text) throws InterruptedException {
            Deadline deadline = Deadline.after(Duration.ofSeconds(90));
            while (!deadline.hasPassed()) {
                String line = unread.poll(deadline.millisLeft(), TimeUnit.MILLISECONDS);
                if (line != null && line.contains(text)) {
                    return line;
                }
            }
            return fail("no line with '" + text + "' came:\n" + output());
        }

        /** Ends the process's input, which the tests' programs take as the sign to go on. */
        public void proceed() throws IOException {
            process.getOutputStream().close();
        }
    }
}
