package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assertions.fail;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.codec.base.Endpoint;
import shoal.verticles.cli.common.VectorModule;
import shoal.verticles.store.ModelSplitter;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * The finished jar, started in processes of its own. All that it started, and what those started, ends with {@link #close}; should
 * this JVM die before, roles end too, since their standard input closes.
 */
public final class Program implements AutoCloseable {
    /** For a tiny model whose answers must last until something happens to them. {@link DraftsIT} kills with drafts. */
    static final String WITHOUT_DRAFTS = "--set=coordinator.drafting=false";

    /** The tests of the README's promises give roles the flags of users too. */
    private static final boolean IS_PROMISE = Boolean.getBoolean("shoal.promise");

    static final JsonMapper JSON = JsonMapper.builder().build();
    static final Path REPOSITORY = Path.of(System.getProperty("shoal.repository"));
    static final Path JAR = Path.of(
            System.getProperty("shoal.jar", REPOSITORY.resolve("shoal.jar").toString()));
    public static final Path MODEL = REPOSITORY.resolve("verticles/src/main/resources/models/stories-q8_0.gguf");

    private static final Set<String> ROLES = Set.of("rendezvous", "coordinator", "node");

    /** How long any one event may take on a busy machine. */
    private static final long BOUND_SECONDS = 120;

    private final Path directory;
    private final List<Running> running = new ArrayList<>();
    private final Map<String, String> environment = new HashMap<>();

    /** @param directory where each process gets a folder of its own */
    Program(Path directory) {
        this.directory = directory;
    }

    /** Sets a variable for what is started from now on. */
    void environment(String name, String value) {
        environment.put(name, value);
    }

    /** Forgets what was set. */
    void environmentAsBefore() {
        environment.clear();
    }

    /** Starts a role with its shipped profile. It tells its events and ends when its standard input closes. */
    Running role(String name, String role, String... options) {
        var arguments = new ArrayList<String>(List.of(role, "--events", "--exit-with-stdin"));
        Path profile = REPOSITORY.resolve("config/" + role + ".json");
        arguments.addAll(List.of("--config", profile.toString(), "--set", "api.port=0"));
        arguments.addAll(List.of(options));
        return start(name, arguments.toArray(String[]::new));
    }

    /** Splits a model into a seed directory, which it returns. It saves the start of a process. */
    Path seeds(Path model, int shards) {
        try {
            Path seeds = Files.createDirectories(directory.resolve("seeds"));
            new ModelSplitter().split(model, shards, seeds, "");
            return seeds;
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** All that was started so far. */
    List<Running> running() {
        return List.copyOf(running);
    }

    /** Starts any command. A name that was used before gets the same folder. */
    Running start(String name, String... arguments) {
        return launch(name, command(arguments));
    }

    /**
     * The words that start the jar with these arguments, and with the JVM flags that users get. Roles, of which the tests start hundreds
     * for a few seconds each, get the flags that {@code shoal demo} gives them.
     */
    static List<String> command(String... arguments) {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        boolean byVectors = List.of(arguments).contains("compute.kernels=vector") || !VectorModule.computesNatively();
        command.addAll(
                ROLES.contains(arguments[0]) && !IS_PROMISE && !(byVectors && arguments[0].equals("node"))
                        ? Relaunch.shortLivedFlags(JAR)
                        : Relaunch.flags(JAR, arguments));
        command.addAll(List.of("-Dshoal.relaunched=true", "-cp", JAR.toString(), Relaunch.class.getName()));
        command.addAll(List.of(arguments));
        return command;
    }

    /** The words that start any command as an installed {@code shoal} does, for scripts. */
    static List<String> launcher() {
        return List.of(
                "sh",
                "-c",
                ". \"$0/config/package/start.sh\" && start \"$@\"",
                REPOSITORY.toString(),
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                JAR.getParent().toString());
    }

    /** For a shell. */
    static String quoted(List<?> words) {
        return words.stream()
                .map(word -> "'" + word.toString().replace("'", "'\\''") + "'")
                .collect(Collectors.joining(" "));
    }

    /** Starts a command as a user would, {@code java -jar shoal.jar …}, without any flag. */
    Running startPlainly(String name, String... arguments) {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of("-jar", JAR.toString()));
        command.addAll(List.of(arguments));
        return launch(name, command);
    }

    /** Starts any program. */
    Running launch(String name, List<String> command) {
        assertTrue(Files.isRegularFile(JAR), JAR + " is missing; the package phase makes it");
        try {
            Path home = Files.createDirectories(directory.resolve(name));
            var builder = new ProcessBuilder(command).directory(home.toFile());
            builder.environment().putAll(environment);
            var started = new Running(name, builder.start(), home);
            running.add(started);
            return started;
        } catch (IOException failure) {
            throw new UncheckedIOException(failure);
        }
    }

    /** Runs a command to its end. */
    Running run(String name, String... arguments) {
        Running started = start(name, arguments);
        started.closeInput();
        started.awaitExit();
        return started;
    }

    @Override
    public void close() {
        var all = new ArrayList<ProcessHandle>();
        for (Running one : running) {
            one.process.descendants().forEach(all::add);
            all.add(one.process.toHandle());
        }
        all.forEach(ProcessHandle::destroyForcibly);
        for (ProcessHandle one : all) {
            awaitEnd(one);
        }
    }

    /** Looks again and again at what tells of no event, such as a list or a folder. */
    public static void await(Callable<Boolean> condition, Supplier<String> otherwise) throws Exception {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(BOUND_SECONDS);
        while (!condition.call()) {
            assertTrue(System.nanoTime() - deadline < 0, otherwise);
            LockSupport.parkNanos(TimeUnit.MILLISECONDS.toNanos(200));
        }
    }

    /** Waits for a process's end. Fails if it takes too long. */
    static void awaitEnd(ProcessHandle process) {
        process.onExit().orTimeout(BOUND_SECONDS, TimeUnit.SECONDS).join();
    }

    /** One process, and what it said. */
    static final class Running {
        final String name;
        final Process process;
        final Path home;
        private final List<String> out = new ArrayList<>();
        private final List<String> err = new ArrayList<>();
        private final List<JsonNode> events = new ArrayList<>();
        private final List<Thread> readers = new ArrayList<>();

        Running(String name, Process process, Path home) {
            this.name = name;
            this.process = process;
            this.home = home;
            readers.add(read(process.getInputStream(), out));
            readers.add(read(process.getErrorStream(), err));
        }

        private Thread read(InputStream stream, List<String> into) {
            return Thread.ofPlatform().daemon().name("output of " + name).start(() -> {
                try (var lines = new BufferedReader(new InputStreamReader(stream, StandardCharsets.UTF_8))) {
                    for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                        heard(line, into);
                    }
                } catch (IOException closed) {
                    // its end is told by its exit
                }
            });
        }

        private synchronized void heard(String line, List<String> into) {
            into.add(line);
            if (line.startsWith("{\"event\"")) {
                try {
                    events.add(JSON.readTree(line));
                } catch (JacksonException notAnEvent) {
                    into.add("(no JSON) " + line);
                }
            }
            notifyAll();
        }

        /** Waits for an event that has come or will come. Fails if the process ends without it. */
        JsonNode awaitEvent(String kind, Predicate<JsonNode> wanted) {
            return await(
                    "the event " + kind,
                    () -> events.stream()
                            .filter(event -> event.path("event").asString().equals(kind))
                            .filter(wanted)
                            .findFirst()
                            .orElse(null));
        }

        JsonNode awaitEvent(String kind) {
            return awaitEvent(kind, _ -> true);
        }

        /** Where it listens, once it is ready. */
        Endpoint awaitReady() {
            return Endpoint.parse(awaitEvent("ready").path("quic").asString());
        }

        /** Waits for a line on standard error that holds the text. */
        String awaitLog(String text) {
            return await("the line '" + text + "'", () -> first(err, text));
        }

        /** Waits for a line on standard output that holds the text. */
        String awaitLine(String text) {
            return await("the line '" + text + "'", () -> first(out, text));
        }

        /** Waits for any line on standard output, or for the process's end. */
        void awaitOutput() {
            await("a line", () -> out.isEmpty() && process.isAlive() ? null : true);
        }

        private static String first(List<String> lines, String text) {
            return lines.stream()
                    .filter(line -> line.contains(text))
                    .findFirst()
                    .orElse(null);
        }

        private interface Looking<T> {
            T look();
        }

        private synchronized <T> T await(String what, Looking<T> looking) {
            long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(BOUND_SECONDS);
            while (true) {
                T found = looking.look();
                if (found != null) {
                    return found;
                }
                long left = TimeUnit.NANOSECONDS.toMillis(until - System.nanoTime());
                boolean ended = readers.stream().noneMatch(Thread::isAlive);
                if (left <= 0 || ended) {
                    return fail(name + (ended ? " ended (" + process + ")" : " ran on") + " without " + what
                            + "; it said:\n" + said());
                }
                try {
                    wait(Math.min(left, 200));
                } catch (InterruptedException interrupted) {
                    throw new IllegalStateException(interrupted);
                }
            }
        }

        /** The last of the events of a kind, or null. */
        synchronized JsonNode last(String kind) {
            return events.stream()
                    .filter(event -> event.path("event").asString().equals(kind))
                    .reduce((_, later) -> later)
                    .orElse(null);
        }

        /** Waits for its end; returns its exit code. */
        int awaitExit() {
            return awaitExit(1);
        }

        /** @param steps how many it takes that may each be long */
        int awaitExit(int steps) {
            try {
                if (!process.waitFor(steps * BOUND_SECONDS, TimeUnit.SECONDS)) {
                    fail(name + " did not end; it said:\n" + said());
                }
                for (Thread reader : readers) {
                    reader.join(TimeUnit.SECONDS.toMillis(BOUND_SECONDS));
                }
            } catch (InterruptedException interrupted) {
                throw new IllegalStateException(interrupted);
            }
            return process.exitValue();
        }

        List<ProcessHandle> descendants() {
            return process.descendants().toList();
        }

        void closeInput() {
            try {
                process.getOutputStream().close();
            } catch (IOException alreadyClosed) {
                // it has ended
            }
        }

        /** @param signal such as STOP or CONT */
        void signal(String signal) {
            var kill = new ProcessBuilder("kill", "-" + signal, String.valueOf(process.pid()));
            assertEquals(0, assertDoesNotThrow(() -> kill.start().waitFor()));
        }

        /** kill -9. */
        void kill() {
            process.destroyForcibly();
            awaitExit();
        }

        synchronized String out() {
            return String.join("\n", out);
        }

        synchronized List<String> errors() {
            return List.copyOf(err);
        }

        synchronized String said() {
            Stream<String> tail = err.stream().skip(Math.max(0, err.size() - 40));
            return String.join("\n", tail.toList()) + "\n"
                    + String.join(
                            "\n",
                            out.stream().skip(Math.max(0, out.size() - 10)).toList());
        }

        JsonNode json() {
            try {
                return JSON.readTree(out());
            } catch (JacksonException malformed) {
                return fail(name + " printed no JSON; it said:\n" + said(), malformed);
            }
        }
    }
}
