package shoal.verticles.cli;

import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;

/** What tests with tabs and webtorrent need. Each method skips the test, with the remedy, where its program is missing. */
public final class BrowserPrograms {
    /** Scripts in this folder can import webtorrent, bittorrent-tracker, doppler-gpu and playwright-core. */
    public static final Path SOURCES = Checkout.REPOSITORY.resolve("verticles/browser/test");

    private BrowserPrograms() {}

    public static Path chromium() {
        Path chromium = Path.of(System.getenv().getOrDefault("SHOAL_CHROMIUM", "/usr/bin/chromium"));
        assumeTrue(Files.isExecutable(chromium), chromium + " is missing; install Chromium, or set SHOAL_CHROMIUM");
        return chromium;
    }

    /** Chromium without its tab strip and toolbars, which it would otherwise draw for each window. The whole one stands in. */
    static Path headlessShell() {
        Path shell = Path.of("/usr/bin/chromium-headless-shell");
        return System.getenv("SHOAL_CHROMIUM") == null && Files.isExecutable(shell) ? shell : chromium();
    }

    /** Installs the packages of {@link #SOURCES}, and returns the Node that runs them. */
    public static String node() throws IOException, InterruptedException {
        ClientPrograms.installNpm(SOURCES);
        return "node";
    }

    /** Wraps a command so that it runs in a network of its own, which has the address 10.88.0.1 and no way out. */
    public static List<String> offline(String... command) throws IOException, InterruptedException {
        String script = SOURCES.resolve("offline.sh").toString();
        assumeTrue(succeeds(List.of(script, "true")), "no network namespace can be made; it needs Linux and iproute2");
        return Stream.concat(Stream.of(script), Stream.of(command)).toList();
    }

    static Path installedByCi(String program) {
        return Path.of(
                System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
                "shoal-ci",
                program);
    }

    static boolean succeeds(List<String> command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .start();
        return process.waitFor() == 0;
    }
}
