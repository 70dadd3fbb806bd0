package shoal.bench.nat;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import shoal.bench.report.FatJar;
import shoal.testkit.lab.Run;
import shoal.verticles.cli.Main;
import shoal.verticles.cli.Relaunch;
import shoal.verticles.testbed.Testbed;

/** The namespaces that {@code lab.py} makes, a rendezvous on their public host, and the processes in the homes. */
final class RoutedHomes implements AutoCloseable {
    static final String RELAY = "203.0.113.1";
    private static final Duration PATIENCE = Duration.ofSeconds(90);

    private final String name = "shoal-" + ProcessHandle.current().pid() + "-" + Long.toHexString(System.nanoTime());
    private final Run script;
    private final Testbed testbed = Testbed.ofProcesses(
                    Files.createTempDirectory("shoal-bench-nat-"), FatJar.withFlags())
            .asScratch(null)
            .withPatience(PATIENCE);

    /** @param delayMillis each way across the public net */
    RoutedHomes(List<Router> homes, int delayMillis) throws IOException, InterruptedException {
        var command = new ArrayList<>(List.of("python3", "-c", script("lab.py"), name, String.valueOf(delayMillis)));
        homes.forEach(router -> command.add(router.toString()));
        // The testbed would kill the script, which must remove its namespaces when its input ends.
        script = new Run("the lab", new ProcessBuilder(command).start(), testbed.directory(), PATIENCE);
        try {
            script.awaitMatch("^ready$");
        } catch (UncheckedIOException failure) {
            close();
            throw failure;
        }
    }

    static String script(String file) throws IOException {
        try (InputStream in = Objects.requireNonNull(RoutedHomes.class.getResourceAsStream(file))) {
            return new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    /** Why no lab can be made here, with the remedy. */
    static Optional<String> whyNot() throws InterruptedException {
        for (String program : List.of("ip", "nft", "python3")) {
            if (Stream.of(System.getenv().getOrDefault("PATH", "").split(File.pathSeparator))
                    .noneMatch(folder -> Files.isExecutable(Path.of(folder, program)))) {
                return Optional.of("the lab needs Linux and the program " + program
                        + ". Install iproute2, nftables and python3, and run it as root.");
            }
        }
        try {
            new RoutedHomes(List.of(Router.PORT), 0).close();
            return Optional.empty();
        } catch (IOException | UncheckedIOException refused) {
            return Optional.of("network namespaces with NAT cannot be made here. Run it as root, on a kernel with"
                    + " nftables and TUN devices (" + refused.getMessage() + ").");
        }
    }

    /** Starts a stock rendezvous on the public host, and waits until it relays. */
    void startRelay(Path store, String... more) throws IOException, InterruptedException {
        List<String> command = java(Main.class, "rendezvous", "--listen-addr", "0.0.0.0", "--port", "51820");
        command.addAll(List.of("--set", "store.directory=" + store));
        command.addAll(List.of(more));
        start("the relay", "pub", command).awaitMatch("rendezvous [0-9a-f]+ of cluster .* listens on");
    }

    Run inHome(int home, String what, List<String> command) throws IOException {
        return start(what + " in home " + home, "h" + home, command);
    }

    private Run start(String what, String space, List<String> command) throws IOException {
        return testbed.on(what)
                .launch(Stream.concat(Stream.of("ip", "netns", "exec", name + "-" + space), command.stream())
                        .toList());
    }

    /** Many short processes share the processors, so they go without the optimising compiler. */
    static List<String> java(Class<?> main, String... arguments) {
        var command = new ArrayList<String>();
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        Optional<Path> jar = FatJar.onClassPath().filter(_ -> main == Main.class);
        command.addAll(jar.map(Relaunch::roleFlags).orElse(Relaunch.FLAGS));
        command.addAll(List.of("-XX:TieredStopAtLevel=1", "-Dshoal.relaunched=true", "-cp"));
        command.add(jar.map(Path::toString).orElse(System.getProperty("java.class.path")));
        command.add(main.getName());
        command.addAll(List.of(arguments));
        return command;
    }

    /** The home's router forgets its mappings, and gives new outer ports from now on. */
    synchronized void forget(int home) throws IOException, InterruptedException {
        script.tell("forget " + home).awaitMatch("^done$");
    }

    /** The home's router drops larger IP packets without a word. */
    synchronized void narrow(int home, int bytes) throws IOException, InterruptedException {
        script.tell("narrow " + home + " " + bytes).awaitMatch("^done$");
    }

    @Override
    public void close() {
        try (script) {
            testbed.close();
            script.closeInput().awaitExit();
        }
    }
}
