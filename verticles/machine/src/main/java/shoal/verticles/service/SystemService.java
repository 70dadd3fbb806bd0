package shoal.verticles.service;

import java.io.BufferedReader;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.Charset;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.stream.Collectors;
import shoal.verticles.disk.AtomicFile;
import shoal.verticles.environment.Environment;

/**
 * What an operating system starts for a user by itself. Each system starts Shoal again after a failure, and not after an exit with 0, so
 * {@code shoal down} needs none of them.
 */
public abstract sealed class SystemService permits Systemd, Launchd, TaskScheduler {
    /** A task of Windows can have no variables. Its JVM gets each as a property that begins so, and passes it to its child. */
    static final String VARIABLE = "shoal.variable.";

    private static final Duration TIMEOUT = Duration.ofSeconds(120);

    static final String REMEDY = ". Without a service, shoal up and shoal join take --background.";

    private final Path file;
    private final Charset charset;

    SystemService(Path file, Charset charset) {
        this.file = file;
        this.charset = charset;
    }

    /** @throws ProfileException if the user has no home directory */
    public static SystemService ofSystem(Environment environment) {
        String system = System.getProperty("os.name", "");
        Path home = environment.path("~");
        return system.startsWith("Windows")
                ? new TaskScheduler(home, environment.variables())
                : system.startsWith("Mac")
                        ? new Launchd(home, "launchctl")
                        : new Systemd(home, environment.variables());
    }

    /** The variables that a task of Windows has given its JVM. */
    public static Map<String, String> variablesOf(Properties properties) {
        return properties.stringPropertyNames().stream()
                .filter(name -> name.startsWith(VARIABLE))
                .collect(Collectors.toMap(name -> name.substring(VARIABLE.length()), properties::getProperty));
    }

    /** The service's definition. */
    public final Path file() {
        return file;
    }

    public final boolean isInstalled() {
        return Files.exists(file);
    }

    /** Whether the service runs the machine of this store. */
    public final boolean isInstalledFor(Path store) throws IOException {
        return isInstalledFor(store, List.of());
    }

    /** Whether it does so with these options. */
    public final boolean isInstalledFor(Path store, List<String> options) throws IOException {
        String definition = isInstalled() ? new String(Files.readAllBytes(file), charset) : "";
        return isInstalled()
                && definition.contains(quoted(store.toRealPath().toString()))
                && options.stream().map(this::quoted).allMatch(definition::contains);
    }

    /**
     * Registers a command and starts it. Nothing is left of a service that the system refuses.
     *
     * @param variables that the command gets, since a service has none of its user's shell. Other accounts may read them
     * @return a sentence on when the system starts it
     */
    public final String install(List<String> command, Map<String, String> variables)
            throws IOException, InterruptedException {
        Files.createDirectories(file.resolveSibling("."));
        AtomicFile.write(file, ByteBuffer.wrap(definition(command, variables).getBytes(charset)));
        try {
            return register();
        } catch (IOException refused) {
            Files.delete(file);
            throw new IOException(refused.getMessage() + REMEDY, refused);
        }
    }

    public final void uninstall() throws IOException, InterruptedException {
        unregister();
        Files.delete(file);
    }

    /** @throws IOException with cause and remedy if this system would refuse every service */
    public void requireUsable() throws IOException, InterruptedException {}

    /** The words before a command that let it outlive the user's login, as the service does. */
    public List<String> outsideLogin() throws InterruptedException {
        return List.of();
    }

    /** Ends a process of the service that is still there, such as a hung one after an upgrade, and starts a new one. */
    public abstract void start() throws IOException, InterruptedException;

    abstract String definition(List<String> command, Map<String, String> variables);

    /** One word of the command as the definition has it, with its delimiters. */
    abstract String quoted(String word);

    abstract String register() throws IOException, InterruptedException;

    abstract void unregister() throws IOException, InterruptedException;

    /** @throws IOException with the program's first line if it fails */
    static void run(String... command) throws IOException, InterruptedException {
        Process process;
        try {
            process = new ProcessBuilder(command).redirectErrorStream(true).start();
        } catch (IOException missing) {
            throw new IOException("this system has no " + command[0], missing);
        }
        process.getOutputStream().close();
        if (!process.waitFor(TIMEOUT)) {
            process.destroy();
            throw new IOException(command[0] + " did not end within " + TIMEOUT.toSeconds() + " s");
        }
        if (process.exitValue() != 0) {
            try (BufferedReader said = process.inputReader()) {
                throw new IOException(command[0] + " failed: "
                        + said.lines()
                                .findFirst()
                                .orElse("exit code " + process.exitValue())
                                .replaceFirst("\\.$", ""));
            }
        }
    }

    static boolean succeeds(String... command) throws InterruptedException {
        try {
            run(command);
            return true;
        } catch (IOException failed) {
            return false;
        }
    }

    static String xml(String text) {
        return text.replace("&", "&amp;").replace("<", "&lt;").replace(">", "&gt;");
    }
}
