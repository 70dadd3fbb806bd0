package shoal.verticles.testbed;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Callable;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeoutException;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.testkit.lab.Run;
import shoal.testkit.lab.Switch;
import shoal.verticles.cli.files.CommandPeer;
import shoal.verticles.config.Variable;
import shoal.verticles.environment.Environment;
import shoal.verticles.environment.Lifetime;

/**
 * {@link Computer}s on which a test or a bench types Shoal's commands, with real arguments, QUIC, HTTP and disks. All that they have started
 * ends with {@link #close}, or with this JVM. docs/internals/TESTING.md has an example.
 */
public final class Testbed implements AutoCloseable {
    static final Duration POLL = Duration.ofMillis(100);

    final Runner runner;
    final List<String> machineOptions = new ArrayList<>();
    private final Path directory;
    private final Map<String, Computer> computers = new LinkedHashMap<>();
    private final Map<String, String> variables = new HashMap<>();
    private final List<Run> runs = new CopyOnWriteArrayList<>();
    private final Environment process = Environment.ofProcess();
    private final Lifetime.Hook atExit;
    private Duration patience = Run.PATIENCE;
    private boolean hasOwnHomes;
    private boolean isScratch;
    private @Nullable Path stallLog;
    private @Nullable Path logs = System.getProperty("shoal.logs") instanceof String folder ? Path.of(folder) : null;
    private volatile boolean isClosed;

    private Testbed(Path directory, Runner runner) {
        this.directory = directory.toAbsolutePath();
        this.runner = runner;
        atExit = process.lifetime().atExit("testbed", this::close);
    }

    /** Commands run on threads of this JVM. A thread, socket, file or mapping that they leave behind fails {@link #close}. */
    public static Testbed inJvm(Path directory) throws IOException {
        return new Testbed(directory, new JvmRunner(directory)).withOwnHomes().withoutStalls();
    }

    /**
     * Commands run as processes on loopback, with this account's home and variables.
     *
     * @param program puts the words that start Shoal before a command's
     */
    public static Testbed ofProcesses(Path directory, UnaryOperator<List<String>> program) {
        return new Testbed(directory, new ProcessRunner(program));
    }

    /** Commands run as processes, and each computer has a network namespace and a home of its own. It needs root. */
    public static Testbed onSwitch(Path directory, UnaryOperator<List<String>> program)
            throws IOException, InterruptedException {
        return new Testbed(directory, new SwitchRunner(program, new Switch())).withOwnHomes();
    }

    /** Each computer's folder is its user's home, and of this account's variables it gets only PATH. */
    public Testbed withOwnHomes() {
        hasOwnHomes = true;
        return this;
    }

    /** A machine's event loop that spends a second of processor time without a pause fails {@link #close}. */
    public Testbed withoutStalls() {
        stallLog = directory.resolve("stalls.log");
        return this;
    }

    /** Each {@link Computer#up} and {@link Computer#join} gets these options too. */
    public Testbed withOptions(String... options) {
        machineOptions.addAll(List.of(options));
        return this;
    }

    /** So long may any one wait take. */
    public Testbed withPatience(Duration longest) {
        patience = longest;
        return this;
    }

    /** The directory is deleted at the end, also after Ctrl-C. @param keptLogs gets what each computer has printed, or is null */
    public Testbed asScratch(@Nullable Path keptLogs) {
        isScratch = true;
        logs = keptLogs;
        return this;
    }

    /** Sets a variable for all that starts from now on. */
    public Testbed variable(String name, String value) {
        variables.put(name, value);
        return this;
    }

    public void forgetVariables() {
        variables.clear();
    }

    /** The computer of this name, which is made at the first call. */
    public synchronized Computer on(String name) {
        return computers.computeIfAbsent(
                name,
                _ -> unchecked(() -> {
                    var made = new Computer(this, name, Files.createDirectories(directory.resolve(name)));
                    runner.add(name);
                    if (hasOwnHomes && isOnLoopback()) {
                        made.stayOnLoopback();
                    }
                    return made;
                }));
    }

    public Path directory() {
        return directory;
    }

    /** The network of {@link #onSwitch}. */
    public Switch network() {
        return ((SwitchRunner) runner).network();
    }

    boolean isOnLoopback() {
        return !(runner instanceof SwitchRunner);
    }

    ProcessBuilder prepare(Path home, List<String> words) {
        if (isClosed) {
            throw new IllegalStateException("the testbed is closed");
        }
        var command = new ProcessBuilder(words);
        Map<String, String> all = command.environment();
        if (hasOwnHomes) {
            all.keySet().retainAll(Set.of("PATH"));
            all.putAll(Map.of("HOME", home.toString(), "LANG", "C.UTF-8"));
        }
        if (stallLog != null) {
            all.put(Variable.SHOAL_STALL_LOG.name(), stallLog.toString());
        }
        all.putAll(variables);
        return command;
    }

    Run follow(String computer, Process started, Path folder) {
        var run = new Run(computer, started, folder, patience);
        runs.add(run);
        return run;
    }

    /** All that was started so far. */
    public List<Run> running() {
        return List.copyOf(runs);
    }

    /** The last lines of each computer's machine, for a failure's message. */
    public synchronized String said() {
        return computers.values().stream().map(Computer::said).collect(Collectors.joining("\n"));
    }

    /** Looks again and again at what tells of no event, such as a list or a folder. */
    public void await(Callable<Boolean> condition) throws Exception {
        await(condition, this::said, patience);
    }

    public static void await(Callable<Boolean> condition, Supplier<String> otherwise) throws Exception {
        await(condition, otherwise, Run.PATIENCE);
    }

    private static void await(Callable<Boolean> condition, Supplier<String> otherwise, Duration longest)
            throws Exception {
        long deadline = System.nanoTime() + longest.toNanos();
        while (!condition.call()) {
            if (System.nanoTime() - deadline > 0) {
                throw new TimeoutException(otherwise.get());
            }
            Thread.sleep(POLL.multipliedBy(2));
        }
    }

    @Override
    public synchronized void close() {
        if (isClosed) {
            return;
        }
        isClosed = true;
        unchecked(() -> {
            try {
                runs.stream()
                        .filter(run ->
                                run.process.isAlive() && run.descendants().isEmpty())
                        .forEach(run -> run.process.destroyForcibly()); // None is to take over from another.
                computers.values().forEach(Computer::crash);
                keepLogs();
                if (stallLog != null && Files.exists(stallLog)) {
                    throw new IOException(Files.readString(stallLog));
                }
            } finally {
                runner.close();
                if (isScratch) {
                    CommandPeer.delete(directory);
                }
            }
            return atExit.cancel();
        });
    }

    private void keepLogs() throws IOException {
        if (logs != null) {
            for (Computer computer : computers.values()) {
                Files.write(
                        Files.createDirectories(logs).resolve(computer.name + ".log"),
                        computer.runs().stream().map(Run::output).toList());
            }
        }
    }

    interface Step<T> {
        T take() throws IOException, InterruptedException;
    }

    /** Stories take their steps in lambdas too. */
    static <T> T unchecked(Step<T> step) {
        try {
            return step.take();
        } catch (IOException failure) {
            throw new UncheckedIOException(failure.getMessage(), failure);
        } catch (InterruptedException interrupted) {
            Thread.currentThread().interrupt();
            throw new IllegalStateException(interrupted);
        }
    }
}
