package shoal.verticles.cli.swarm;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;
import shoal.engine.gpu.GgmlProvider;
import shoal.verticles.cli.common.ProgressDisplay;
import shoal.verticles.cli.common.Terminal;
import shoal.verticles.cli.machine.MachineStore;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.machine.settings.EnvironmentSettings;
import shoal.verticles.machine.settings.SettingNames;
import shoal.verticles.migration.StartOptionsMigration;
import shoal.verticles.order.Order;
import shoal.verticles.service.LogReader;
import shoal.verticles.service.MachineLog;
import shoal.verticles.service.OwnProgram;
import shoal.verticles.service.PidFile;
import shoal.verticles.service.Restarts;
import shoal.verticles.service.SystemService;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Runs a machine whose store is prepared without a terminal, and shows how its start goes. */
final class Background {
    static final String UNATTENDED = Restarts.UNATTENDED;

    private static final String START_NOTE = "started.json";
    private static final int WORDS_BEFORE_OPTIONS = 4;
    private static final Duration POLL = Duration.ofMillis(100);
    private static final Duration START_TIMEOUT = Duration.ofMinutes(3);

    private final Environment environment;
    private final MachineStore machine;
    private final LogReader log;
    private @Nullable Process spawned;

    Background(Environment environment, MachineStore machine) throws IOException {
        this.environment = environment;
        this.machine = machine;
        log = new LogReader(machine.path());
        log.next();
    }

    /** @param options of {@code up} or {@code join} that the store does not remember */
    List<String> command(List<String> options) throws IOException {
        return command(OwnProgram.command(environment), options);
    }

    private List<String> command(List<String> program, List<String> options) throws IOException {
        var words = new ArrayList<>(program);
        words.addAll(List.of(
                machine.command(),
                UNATTENDED,
                "--store",
                machine.path().toRealPath().toString()));
        words.addAll(options);
        return words;
    }

    /** A machine without a terminal notes how it was started, for {@link #restart}. @param words as {@link #command} has them after the program */
    static void noteStart(Environment environment, Path store, List<String> words) {
        ObjectNode note = JsonMapper.shared()
                .createObjectNode()
                .put("pid", ProcessHandle.current().pid());
        words.stream().skip(WORDS_BEFORE_OPTIONS).forEach(note.putArray("options")::add);
        new EnvironmentSettings(environment.variables()).names().forEach(note.putArray("variables")::add);
        note.put("directory", environment.workingDirectory().toAbsolutePath().toString());
        try {
            AtomicFile.write(store.resolve(START_NOTE), note.toString(), AtomicFile.Option.OWNER_ONLY);
        } catch (IOException full) {
            // The machine must start on a full disk. Its user is then told to restart it by hand.
        }
    }

    /** The options of the running machine; empty if it runs in a terminal. */
    Optional<List<String>> options() throws IOException {
        JsonNode note = startNote();
        return AdminClient.process(machine.path())
                .filter(process -> process.pid() == note.path("pid").asLong(0))
                .map(_ -> note.path("options")
                        .valueStream()
                        .map(JsonNode::asString)
                        .toList());
    }

    private JsonNode startNote() throws IOException {
        Path file = machine.path().resolve(START_NOTE);
        return JsonMapper.shared().readTree(Files.exists(file) ? Files.readString(file) : "{}");
    }

    /** Ends the machine, and starts it with the same options. A service keeps its variables, and a process gets this shell's. Returns whether it runs. */
    boolean restart(Duration limit) throws IOException, InterruptedException {
        Start how = lastStart();
        tellLostVariables(how);
        return restart(how, OwnProgram.command(environment), limit);
    }

    /** @param directory null for this process's */
    record Start(
            List<String> options,
            boolean asService,
            @Nullable File directory) {}

    Start lastStart() throws IOException {
        List<String> options = options()
                .map(StartOptionsMigration::read)
                .orElseThrow(() -> new IOException(
                        "this Shoal was not started  in the background. End it with shoal down, and start it with: shoal "
                                + machine.command() + " --background"));
        var directory = new File(startNote().path("directory").asString("")); // An option may have a relative path.
        return new Start(options, isService(options), directory.isDirectory() ? directory : null);
    }

    /** What a user types for such a start, in a POSIX shell. */
    String typed(Start how) {
        return how.options.stream()
                .filter(_ -> !how.asService)
                .map(option -> option.matches("[\\w=.,:/-]+") ? option : "'" + option.replace("'", "'\\''") + "'")
                .reduce("shoal " + machine.command() + " --background", (line, option) -> line + " " + option);
    }

    void tellLostVariables(Start how) throws IOException {
        var lost = new TreeSet<>(variables());
        lost.removeAll(new EnvironmentSettings(environment.variables()).names());
        if (!how.asService && !lost.isEmpty()) {
            Terminal.printWrapped(
                    environment,
                    "The last start had " + String.join(", ", lost)
                            + ", which this shell lacks, and so does the new start.");
        }
    }

    /**
     * @param program a service has its own
     * @param limit for the answers that are under way
     */
    boolean restart(Start how, List<String> program, Duration limit) throws IOException, InterruptedException {
        DownCommand.end(environment, machine, limit);
        if (spawned != null) { // Its start has hung before it took the store.
            spawned.descendants().forEach(ProcessHandle::destroyForcibly);
            spawned.destroyForcibly().waitFor();
        }
        log.next();
        return start(how, program);
    }

    private List<String> variables() throws IOException {
        return startNote()
                .path("variables")
                .valueStream()
                .map(JsonNode::asString)
                .toList();
    }

    /** Says what would win over a saved setting again after {@link #restart}, with the remedy; else it is empty. */
    String overriding(String key) throws IOException {
        List<String> options = options().orElse(List.of());
        boolean isService = options().isPresent() && isService(options);
        for (String option : options) {
            String set = SettingNames.key(option.replaceFirst("^--set=", "").replaceFirst("(?s)=.*", ""));
            if (key.equals(MachineOptions.KEYS_OF_OPTIONS.getOrDefault(set, set))) {
                return "Shoal was started with " + option + ", which wins. Start it without: "
                        + (isService
                                ? "shoal service install"
                                : "shoal down, then shoal " + machine.command() + " --background");
            }
        }
        for (Map.Entry<String, String> each : SettingNames.COMMON) {
            String variable = SettingNames.variable(each.getKey());
            if (isService && each.getValue().equals(key) && variables().contains(variable)) {
                return "The service has " + variable + ", which wins. Unset it, and run: shoal service install";
            }
        }
        return "";
    }

    private boolean isService(List<String> options) throws IOException {
        return environment.home().directory() != null
                && SystemService.ofSystem(environment).isInstalledFor(machine.path(), options);
    }

    /** Starts the machine's service if it has one and the user has given no options, and else a process. Returns whether it runs. */
    boolean start(List<String> options) throws IOException, InterruptedException {
        boolean asService = options.isEmpty() && isService(List.of());
        return start(new Start(options, asService, null), OwnProgram.command(environment));
    }

    private boolean start(Start how, List<String> program) throws IOException, InterruptedException {
        environment.println("It runs in the background: shoal logs shows what it says, shoal down ends it.");
        if (how.asService) {
            SystemService.ofSystem(environment).start();
            return awaitStart(() -> true);
        }
        ProcessBuilder builder = environment.child(command(program, how.options));
        if (how.directory != null) {
            builder.directory(how.directory);
        }
        builder.environment().put(Restarts.BY_COMMAND, "true");
        builder.redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.appendTo(
                        MachineLog.file(machine.path()).toFile()));
        Process process = environment.lifetime().spawn(builder);
        spawned = process;
        process.getOutputStream().close();
        return awaitStart(process::isAlive);
    }

    /** Repeats the machine's lines until it has started. Returns false if the last of them says why it has not. */
    boolean awaitStart(BooleanSupplier mayRun) throws IOException, InterruptedException {
        var started = new CountDownLatch(1);
        Thread asking = Thread.ofPlatform().daemon().name("start").start(() -> ask(started));
        var out = new ProgressDisplay(environment);
        out.show("starting");
        try {
            for (long until = System.nanoTime() + START_TIMEOUT.toNanos(); System.nanoTime() - until < 0; ) {
                boolean runs = mayRun.getAsBoolean();
                boolean isUp = started.await(POLL.toMillis(), TimeUnit.MILLISECONDS);
                for (String line :
                        log.next().stream().map(MachineLog::withoutTime).toList()) {
                    if (line.startsWith("shoal: ")) {
                        out.show("");
                        environment.note(line);
                        return false;
                    }
                    if (line.endsWith(PidFile.UNWRITTEN)) {
                        throw new IOException(line.replaceFirst("^WARN +", ""));
                    }
                    out.println(line);
                    if (line.endsWith(GgmlProvider.STILL_TRYING)) { // A trial has a time limit of its own.
                        until = System.nanoTime() + START_TIMEOUT.toNanos();
                    }
                }
                if (isUp) {
                    return true;
                }
                if (!runs) {
                    throw new IOException("it has ended while it started. Start it without --background to see why.");
                }
            }
            throw new IOException(
                    "it has not started within " + START_TIMEOUT.toMinutes() + " minutes. See: shoal logs");
        } finally {
            asking.interrupt();
            out.show("");
        }
    }

    private void ask(CountDownLatch started) {
        try {
            while (!answers()) {
                Thread.sleep(POLL);
            }
            started.countDown();
        } catch (InterruptedException given) {
            Thread.currentThread().interrupt();
        }
    }

    private boolean answers() {
        try {
            machine.give(new Order.Started());
            return true;
        } catch (IOException notYet) {
            return false;
        }
    }
}
