package shoal.bench.serving;

import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.net.Proxy;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import java.util.function.IntConsumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Three machines of {@code shoal up} and {@code shoal join} on a {@link HomeNetwork}. All of it ends with {@link #close}, or with Ctrl-C. */
final class Household implements AutoCloseable {
    private static final Duration START = Duration.ofMinutes(5);

    /** The first answer is silent while its layers travel. */
    private static final Duration SILENCE = Duration.ofHours(1);

    private static final int FIRST_PORT = 8080;

    final Member desk;
    final Member laptop;
    final Member box;

    private final Path directory = Files.createTempDirectory("shoal-bench-home-");
    private final List<Process> processes = new CopyOnWriteArrayList<>();
    private final Thread atExit = Thread.ofPlatform().unstarted(this::end);
    private final HomeNetwork network;
    private final List<String> keys;
    private final @Nullable Path logs;

    /** One machine. */
    final class Member {
        final String name;
        final HomeNetwork.Space space;
        private final Path folder;
        private final Path terminal;

        /** The JDK keeps connections by their address, whatever their namespace, so each machine has a port of its own. */
        private final int port;

        private @Nullable Process process;
        private int saidBefore;

        private Member(String name, int port) throws IOException, InterruptedException {
            this.name = name;
            this.port = port;
            space = network.add();
            folder = Files.createDirectories(directory.resolve(name));
            terminal = Files.createFile(directory.resolve(name + ".log"));
        }

        /** @param words {@code up} or {@code join}, and its arguments */
        void start(String... words) throws IOException {
            var all = new ArrayList<>(List.of(words));
            all.addAll(List.of("--name=" + name, "--set=api.port=" + port, "--set=compute.threads=1"));
            keys.forEach(key -> all.add("--set=" + key));
            saidBefore = (int) Files.size(terminal);
            process = launch(all, Redirect.appendTo(terminal.toFile()));
        }

        private Process launch(List<String> words, Redirect output) throws IOException {
            var command = new ArrayList<>(space.prefix());
            command.addAll(Swarm.program("-Duser.home=" + folder));
            command.addAll(words);
            command.add("--store=" + folder.resolve("store"));
            var builder = new ProcessBuilder(command).directory(folder.toFile());
            builder.environment().keySet().retainAll(List.of("PATH"));
            builder.environment().putAll(Map.of("HOME", folder.toString(), "LANG", "C.UTF-8", "HF_HUB_OFFLINE", "1"));
            Process started =
                    builder.redirectErrorStream(true).redirectOutput(output).start();
            processes.add(started);
            started.getOutputStream().close();
            return started;
        }

        /** Waits until its terminal has shown this since its last start. */
        String await(String pattern) throws IOException, InterruptedException {
            long until = System.nanoTime() + START.toNanos();
            while (true) {
                boolean runs = process != null && process.isAlive();
                byte[] bytes = Files.readAllBytes(terminal);
                String said = new String(bytes, saidBefore, bytes.length - saidBefore, StandardCharsets.UTF_8);
                Matcher found = Pattern.compile(pattern).matcher(said);
                if (found.find()) {
                    return found.group();
                } else if (!runs || System.nanoTime() - until > 0) {
                    throw new IOException(name + " did not start: " + lastLine(said));
                }
                TimeUnit.MILLISECONDS.sleep(100);
            }
        }

        /** Runs a command of the user's to its end, and returns what it printed. */
        String command(String... words) throws IOException, InterruptedException {
            Process started = launch(List.of(words), Redirect.PIPE);
            String said = new String(started.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
            if (started.waitFor() != 0) {
                throw new IOException("shoal " + words[0] + " failed on " + name + ": " + lastLine(said));
            }
            return said;
        }

        /** A greedy answer of just so many tokens. @param heard gets the number of each piece when it comes, from 0 */
        Client.Answer ask(String model, String prompt, int tokens, IntConsumer heard)
                throws IOException, InterruptedException {
            return space.call(() -> {
                try (var client = new Client(base(), SILENCE)) {
                    return client.ask(
                            Client.greedy(tokens)
                                    .put("model", model)
                                    .put("prompt", prompt)
                                    .put("keep_alive", "12h") // A slow link rests only after the usual five minutes.
                                    .put("ignore_eos", true),
                            heard);
                }
            });
        }

        JsonNode get(String route) throws IOException, InterruptedException {
            return space.call(() -> {
                try (var in = URI.create(base() + route)
                        .toURL()
                        .openConnection(Proxy.NO_PROXY)
                        .getInputStream()) {
                    return JsonMapper.shared().readTree(in);
                }
            });
        }

        private String base() {
            return "http://127.0.0.1:" + port + "/v1";
        }

        void choke(long bitsPerSecond) throws IOException, InterruptedException {
            network.choke(space, bitsPerSecond);
        }

        /** As {@code kill -9}. */
        void kill() {
            if (process != null) {
                process.destroyForcibly().onExit().join();
            }
        }
    }

    /**
     * Makes the network. No machine runs yet.
     *
     * @param keys for each machine's profile, as KEY=VALUE
     * @param logs where the terminals' output stays, or null
     */
    Household(int megabits, List<String> keys, @Nullable Path logs) throws IOException, InterruptedException {
        this.keys = keys;
        this.logs = logs;
        network = new HomeNetwork(megabits);
        Runtime.getRuntime().addShutdownHook(atExit);
        try {
            desk = new Member("desk", FIRST_PORT);
            laptop = new Member("laptop", FIRST_PORT + 1);
            box = new Member("box", FIRST_PORT + 2);
        } catch (IOException | InterruptedException | RuntimeException failure) {
            close();
            throw failure;
        }
    }

    List<Member> all() {
        return List.of(desk, laptop, box);
    }

    /** The desk starts an empty swarm, and the others join it. */
    void start() throws IOException, InterruptedException {
        desk.start("up");
        String invitation = desk.await("sh1-[-\\w]+(?=\\s)");
        laptop.start("join", invitation);
        box.start("join", invitation);
        awaitApi(laptop);
        awaitApi(box);
    }

    void restart(Member member) throws IOException, InterruptedException {
        member.start("join");
        awaitApi(member);
    }

    private static void awaitApi(Member member) throws IOException, InterruptedException {
        member.await("page and API");
    }

    /** What the two machines without the model's file have received. */
    long fetchedBytes() throws IOException, InterruptedException {
        return laptop.space.receivedBytes() + box.space.receivedBytes();
    }

    private static String lastLine(String said) {
        return said.strip().lines().reduce((_, later) -> later).orElse("it said nothing");
    }

    @Override
    public void close() {
        end();
        try {
            Runtime.getRuntime().removeShutdownHook(atExit);
        } catch (IllegalStateException shuttingDown) {
            // The hook runs already, and finds nothing left.
        }
    }

    private synchronized void end() {
        processes.forEach(process -> process.destroyForcibly().onExit().join());
        try (network) {
            if (Files.exists(directory)) {
                keepLogsAndDelete();
            }
        } catch (IOException failure) {
            System.err.println("shoal bench: not all was cleaned up: " + failure.getMessage());
        }
    }

    private void keepLogsAndDelete() throws IOException {
        try (Stream<Path> files = Files.walk(directory)) {
            for (Path file : files.sorted(Comparator.reverseOrder()).toList()) {
                if (logs != null && directory.equals(file.getParent()) && Files.isRegularFile(file)) {
                    Path kept = Files.createDirectories(logs).resolve(directory.relativize(file));
                    Files.copy(file, kept, StandardCopyOption.REPLACE_EXISTING);
                }
                Files.delete(file);
            }
        }
    }
}
