package shoal.verticles.environment;

import io.netty.channel.Channel;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import shoal.bridge.cpu.Throttle;
import shoal.verticles.config.DefaultStore;
import shoal.verticles.config.Home;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.identity.LocalSecret;

/**
 * All that a command or a machine takes from its process. {@code main} makes one and passes it down. A test gives each of its machines
 * another, and so runs a whole swarm in one JVM.
 *
 * @param workingDirectory the empty path for the process's own, so that messages show paths as they were typed
 * @param sockets is given each socket on which a machine meets its peers, so that a test can put a bad link there
 */
public record Environment(
        Map<String, String> variables,
        Path workingDirectory,
        Path temporaryDirectory,
        LocalSecret localSecret,
        Streams streams,
        Lifetime lifetime,
        LogSettings log,
        Throttle.Limit throttle,
        Consumer<Channel> sockets) {

    public static Environment ofProcess() {
        return new Environment(
                System.getenv(),
                Path.of(""),
                Path.of(System.getProperty("java.io.tmpdir")),
                LocalSecret.ofUser(),
                new ProcessStreams(),
                new ProcessLifetime(),
                new LogSettings(),
                Throttle.Limit.OF_PROCESS,
                _ -> {});
    }

    /** The same with these variables, and no others. */
    public Environment withVariables(Map<String, String> others) {
        return new Environment(
                others, workingDirectory, temporaryDirectory, localSecret, streams, lifetime, log, throttle, sockets);
    }

    public PrintStream out() {
        return streams.out();
    }

    public PrintStream err() {
        return streams.err();
    }

    public void println(Object line) {
        out().println(line);
    }

    /** Prints a line on standard error, which scripts do not take for the result. */
    public void note(Object line) {
        err().println(line);
    }

    public InputStream in() {
        return streams.in();
    }

    /** Whether a terminal is both the input and the output. */
    public boolean isInteractive() {
        return streams.console() != null;
    }

    public Home home() {
        return Home.of(variables);
    }

    /** A path as the user typed it. */
    public Path path(String typed) {
        return workingDirectory.resolve(Home.path(variables, typed));
    }

    public DefaultStore defaultStore() {
        return DefaultStore.of(variables, workingDirectory);
    }

    /** A reader with the schema's defaults, whose paths mean this home and store. */
    public ProfileReader profileReader() {
        return new ProfileReader(home(), defaultStore());
    }

    /** Prepares a process, which gets these variables and this working directory. */
    public ProcessBuilder child(List<String> command) {
        var builder = new ProcessBuilder(command);
        if (!variables.equals(System.getenv())) { // A copy would damage values that the locale cannot decode.
            builder.environment().clear();
            builder.environment().putAll(variables);
        }
        return workingDirectory.toString().isEmpty() ? builder : builder.directory(workingDirectory.toFile());
    }
}
