package shoal.verticles.testbed;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Namespaces;
import shoal.testkit.lab.Run;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** One computer of a {@link Testbed}: a folder, a link, and the commands that its user types. */
public final class Computer {
    private static final String STARTED = "page and API";
    private static final Pattern PAGE = Pattern.compile(STARTED + " +(http://[^/\\s]+)");

    public final String name;
    public final Path home;
    private final Testbed testbed;
    private final Map<String, String> variables = new HashMap<>();
    private Path workingDirectory;
    private volatile @Nullable Run machine;
    private List<String> again = List.of();

    Computer(Testbed testbed, String name, Path home) {
        this.testbed = testbed;
        this.name = name;
        this.home = home;
        workingDirectory = home;
    }

    /** {@code run} and {@code pull} start a machine without options. Its port lies below those that the system hands out, and so stays free while it is off. */
    void stayOnLoopback() throws IOException {
        Files.writeString(
                Files.createDirectories(home.resolve(".shoal")).resolve("settings.json"),
                "{\"quic.host\": \"127.0.0.1\", \"quic.port\": " + (20_000 + Math.floorMod(home.hashCode(), 12_000))
                        + ", \"api.port\": 0}");
    }

    /** Sets a variable for all that starts here from now on. */
    public Computer variable(String variable, String value) {
        variables.put(variable, value);
        return this;
    }

    /** Commands are typed in this folder of the home from now on. */
    public Computer cd(String folder) {
        workingDirectory = Testbed.unchecked(() -> Files.createDirectories(home.resolve(folder)));
        return this;
    }

    // ---------------------------------------------------------------------------------------------- its machine

    /** Starts {@code shoal up} under this computer's name, and does not wait for it. */
    public Computer up(String... words) {
        return startMachine("up", List.of(words));
    }

    /** The same for {@code shoal join}. */
    public Computer join(String... words) {
        return startMachine("join", List.of(words));
    }

    /** Starts the machine again without its models or its invitation, and with those options that were written as {@code --set=…}. */
    public Computer restart() {
        crash();
        return startMachine(again.getFirst(), again.subList(1, again.size()));
    }

    private Computer startMachine(String command, List<String> words) {
        again = Stream.concat(Stream.of(command), words.stream().filter(word -> word.startsWith("--set=")))
                .toList();
        var all = new ArrayList<>(List.of(command, "--name=" + name));
        if (testbed.isOnLoopback()) {
            all.addAll(List.of("--listen-addr=127.0.0.1", "--port=0"));
        }
        all.addAll(testbed.machineOptions);
        all.addAll(words);
        machine = start(all.toArray(String[]::new));
        return this;
    }

    /** Starts a role with its shipped profile. It tells its events, and ends when its standard input closes. */
    public Run role(String role, String... options) {
        return start(
                with(List.of(role, "--events", "--exit-with-stdin", "--config", role, "--set", "api.port=0"), options));
    }

    /** The last {@link #up} or {@link #join}. */
    public Run machine() {
        return Objects.requireNonNull(machine, "no machine was started here");
    }

    /** Waits until the machine has printed this. */
    public Computer awaitLine(String text) {
        machine().awaitLine(text);
        return this;
    }

    /** Waits until the machine has logged this. */
    public Computer awaitLog(String text) {
        machine().awaitLog(text);
        return this;
    }

    /** Waits until the machine takes requests. */
    public Computer awaitStart() {
        return awaitLine(STARTED);
    }

    /** A new code of {@code shoal invite}, once the machine has started. */
    public String invitation(String... options) {
        page();
        return code(command(with(List.of("invite"), options)));
    }

    /** The code that {@code shoal up} prints by itself. */
    public String firstInvitation() {
        return code(machine().awaitLine("sh1-"));
    }

    /** The first invitation in a command's output. */
    public static String code(String printed) {
        return printed.replaceFirst("(?s).*?(sh1-[a-z0-9-]+).*", "$1");
    }

    // ------------------------------------------------------------------------------------------------- commands

    /** Starts one of Shoal's commands. */
    public Run start(String... words) {
        return testbed.follow(
                name, Testbed.unchecked(() -> testbed.runner.shoal(name, prepare(List.of(words)))), workingDirectory);
    }

    /** Runs a command to its end, with nothing on its standard input. */
    public Run attempt(String... words) {
        Run command = start(words).closeInput();
        command.awaitExit();
        return command;
    }

    /** Runs a command that must succeed, and returns its output. */
    public String command(String... words) {
        return attempt(words).awaitSuccess().out().strip();
    }

    /** Repeats a command until its output has this text. */
    public void awaitOutput(String text, String... words) throws Exception {
        Testbed.await(() -> command(words).contains(text), () -> command(words) + "\n" + testbed.said());
    }

    /** Starts any other program. */
    public Run launch(List<String> command) {
        return testbed.follow(
                name, Testbed.unchecked(() -> testbed.runner.program(name, prepare(command))), workingDirectory);
    }

    private ProcessBuilder prepare(List<String> words) {
        ProcessBuilder command = testbed.prepare(home, words).directory(workingDirectory.toFile());
        command.environment().putAll(variables);
        return command;
    }

    private static String[] with(List<String> words, String... more) {
        return Stream.concat(words.stream(), Stream.of(more)).toArray(String[]::new);
    }

    // ------------------------------------------------------------------------------------------------- requests

    /** The address that the machine's last start has printed, also in the background. It waits for one in the foreground. */
    public URI page() {
        return pageIn(
                machine instanceof Run foreground
                        ? Stream.of(foreground.awaitLine(STARTED))
                        : runs().reversed().stream().map(Run::output));
    }

    private static URI pageIn(Stream<String> printed) {
        return printed.flatMap(text -> PAGE.matcher(text).results().toList().reversed().stream())
                .map(found -> URI.create(found.group(1)))
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("no machine has started here"));
    }

    /** The base address for OpenAI's clients. */
    public String api() {
        return page() + "/v1";
    }

    /** The same of a machine that {@link #launch} has started, as of another version. */
    public static String api(Run machine) {
        return pageIn(Stream.of(machine.awaitLine(STARTED))) + "/v1";
    }

    public JsonNode get(String path) {
        return JsonMapper.shared().readTree(request("GET", path, "").body());
    }

    /** Asks the machine from its own computer. @param headers names and values in turn */
    public HttpResponse<String> request(String method, String path, String json, String... headers) {
        HttpRequest request = HttpRequest.newBuilder(page().resolve(path))
                .headers(with(List.of("Content-Type", "application/json"), headers))
                .method(method, HttpRequest.BodyPublishers.ofString(json))
                .build();
        HttpClient http = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .executor(task -> threads().newThread(task).start())
                .build();
        try {
            return http.sendAsync(request, HttpResponse.BodyHandlers.ofString())
                    .orTimeout(Run.PATIENCE.toSeconds(), TimeUnit.SECONDS)
                    .join();
        } catch (CompletionException failure) {
            throw new UncheckedIOException(
                    name + " did not answer " + path + ": " + failure.getCause() + "\n" + testbed.said(),
                    new IOException(failure));
        } finally {
            http.shutdownNow();
        }
    }

    /** Makes threads on which any other client reaches this computer's loopback. */
    public ThreadFactory threads() {
        return testbed.runner.threads(name);
    }

    /** Runs a task on one such thread, and waits for it. */
    public <T> T call(Callable<T> task) throws IOException, InterruptedException {
        return Namespaces.call(threads(), task);
    }

    // --------------------------------------------------------------------------------------------------- faults

    /** Kills all that runs here. Within the JVM the machine falls silent at once, but closes its files in order. */
    public void crash() {
        runs().forEach(Run::close);
        Testbed.unchecked(() -> {
            testbed.runner.cutPower(name, home);
            return this;
        });
    }

    /** From now on the way to all other computers is like this. */
    public Computer link(Conditions conditions) {
        return Testbed.unchecked(() -> {
            testbed.runner.link(name, conditions);
            return this;
        });
    }

    public void cut() {
        link(Conditions.CUT);
    }

    public void reconnect() {
        link(Conditions.PERFECT);
    }

    List<Run> runs() {
        return testbed.running().stream().filter(run -> run.name.equals(name)).toList();
    }

    /** The machine's last lines, for a failure's message. */
    public String said() {
        return machine instanceof Run last ? name + " said:\n" + last.said() : "";
    }
}
