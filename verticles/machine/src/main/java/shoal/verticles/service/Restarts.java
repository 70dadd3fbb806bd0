package shoal.verticles.service;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import shoal.codec.base.Backoff;
import shoal.verticles.config.Variable;

/**
 * Starts a machine again after a failure, in the first of the two JVMs that Shoal has on Windows. The Task Scheduler repeats only a task that
 * could not be started. A crashed JVM and one that {@code shoal down} has killed both exit with 1 there, so that command ends this process
 * first, which it finds by a note in the store.
 */
public final class Restarts {
    /** The option of a machine without a terminal. */
    public static final String UNATTENDED = "--unattended";

    /** Is set for such a machine if a command has started it, and not the system. */
    public static final String BY_COMMAND = Variable.SHOAL_STARTED_BY_COMMAND.name();

    private static final String NOTE = "restarter.pid";
    private static final int WRONG_COMMAND_LINE = 2;
    private static final Backoff PAUSES = Backoff.of(Duration.ofSeconds(5), Duration.ofMinutes(5));

    /** A failure after so long a run is a first one again. */
    private static final Duration STEADY = Duration.ofMinutes(10);

    /** Runs the machine to its end, and returns its exit code. */
    public interface Run {
        int exitCode() throws IOException, InterruptedException;
    }

    interface Sleeper {
        void sleep(Duration time) throws InterruptedException;
    }

    private Restarts() {}

    /** The store of the machine, if these are the arguments and the environment of a service. */
    public static Optional<Path> storeOfService(List<String> arguments, Map<String, String> variables) {
        int at = arguments.indexOf("--store") + 1;
        return arguments.contains(UNATTENDED) && at > 0 && at < arguments.size() && !variables.containsKey(BY_COMMAND)
                ? Optional.of(Path.of(arguments.get(at)))
                : Optional.empty();
    }

    /** Returns the exit code of the first run that is not to be repeated. */
    public static int keepRunning(Path store, Run run) throws IOException, InterruptedException {
        if (!Files.isDirectory(store)) {
            return run.exitCode();
        }
        note(store, ProcessHandle.current());
        return repeat(run, InstantSource.system(), Thread::sleep);
    }

    static int repeat(Run run, InstantSource clock, Sleeper sleeper) throws IOException, InterruptedException {
        int failures = 0;
        while (true) {
            Instant begun = clock.instant();
            int code = run.exitCode();
            if (code == 0 || code == WRONG_COMMAND_LINE) {
                return code;
            }
            if (clock.instant().isAfter(begun.plus(STEADY))) {
                failures = 0;
            }
            sleeper.sleep(Duration.ofNanos(PAUSES.nanos(failures++)));
        }
    }

    static void note(Path store, ProcessHandle process) throws IOException {
        Files.writeString(store.resolve(NOTE), identity(process));
    }

    /** Ends the process that would start this store's machine again, and returns whether there was one. */
    public static boolean end(Path store) throws IOException {
        String noted;
        try {
            noted = new String(Files.readAllBytes(store.resolve(NOTE)), StandardCharsets.UTF_8);
        } catch (NoSuchFileException none) {
            return false;
        }
        Optional<ProcessHandle> ended = Optional.of(noted.replaceFirst("(?s) .*", ""))
                .filter(pid -> pid.matches("\\d{1,18}"))
                .flatMap(pid -> ProcessHandle.of(Long.parseLong(pid)))
                .filter(process -> identity(process).equals(noted) && process.destroyForcibly());
        ended.ifPresent(process -> process.onExit().join());
        return ended.isPresent();
    }

    /** Windows soon gives a process's id to another. */
    private static String identity(ProcessHandle process) {
        return process.pid() + " " + process.info().startInstant().orElse(Instant.EPOCH);
    }
}
