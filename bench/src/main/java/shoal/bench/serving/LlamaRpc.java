package shoal.bench.serving;

import java.io.BufferedReader;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.bench.report.Report;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** llama.cpp's RPC backend on the same model: rpc-servers that each have a share of the layers, beside none. */
final class LlamaRpc {
    private static final long START_SECONDS = 30;

    /** Time to begin, once the model is loaded. */
    private static final long KILL_AFTER_SECONDS = 2;

    private static final long PATIENCE_SECONDS = 60;
    private static final int ENDLESS_TOKENS = 2048;

    private final Path binaries;
    private final Task task;
    private final Report report;
    private final Consumer<String> progress;

    LlamaRpc(Path binaries, Task task, Report report, Consumer<String> progress) {
        this.binaries = binaries;
        this.task = task;
        this.report = report;
        this.progress = progress;
    }

    /** @param firstSeconds from the client's start to the end of a short answer */
    private record Rates(double firstSeconds, double prefill, double decode) {}

    /** @param prompt and tokens are counts of tokens */
    record Task(Path model, int prompt, int tokens, int threads, int rounds) {}

    /** Where a server runs. @param prefix is put before its command */
    record Host(List<String> prefix, String address) {
        static final Host LOOPBACK = new Host(List.of(), "127.0.0.1");
    }

    static void requireIn(Path binaries) throws IOException {
        for (Path program : List.of(server(binaries), binaries.resolve("llama-bench"))) {
            if (!Files.isExecutable(program)) {
                throw new IOException(program + " is missing; build llama.cpp with -DGGML_RPC=ON.");
            }
        }
    }

    /** Newer versions have renamed it. */
    private static Path server(Path binaries) {
        Path renamed = binaries.resolve("ggml-rpc-server");
        return Files.isExecutable(renamed) ? renamed : binaries.resolve("rpc-server");
    }

    void measure(List<Host> hosts, boolean kills) throws IOException, InterruptedException {
        requireIn(binaries);
        progress.accept("llama.cpp: one process …");
        Rates alone = bench(List.of(), null);
        var servers = new ArrayList<Process>();
        var addresses = new ArrayList<String>();
        try {
            for (Host host : hosts) {
                int port = freePort();
                var command = new ArrayList<>(host.prefix());
                command.addAll(List.of(server(binaries).toString(), "-H", host.address()));
                command.addAll(List.of("-p", String.valueOf(port), "-t", String.valueOf(task.threads())));
                servers.add(new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                        .start());
                addresses.add(host.address() + ":" + port);
            }
            awaitPorts(addresses, servers);
            String several = hosts.size() + " rpc-servers";
            progress.accept("llama.cpp: " + several + " …");
            List<String> remote = List.of("--rpc", String.join(",", addresses), "-ngl", "99");
            Rates swarm = bench(remote, kills ? servers.getLast() : null);
            report.row("what", "llama.cpp, first answer, " + several, "value", swarm.firstSeconds(), "unit", "s");
            report.row("what", "llama.cpp, decode, one process", "tokens/s", alone.decode());
            report.row("what", "llama.cpp, decode, " + several, "tokens/s", swarm.decode());
            report.row("what", "llama.cpp, prompt, one process", "tokens/s", alone.prefill());
            report.row("what", "llama.cpp, prompt, " + several, "tokens/s", swarm.prefill());
            report.ratio("llama.cpp: decode, " + several + " over one process", swarm.decode() / alone.decode());
            report.ratio("llama.cpp: prompt, " + several + " over one process", swarm.prefill() / alone.prefill());

        } finally {
            servers.forEach(Process::destroyForcibly);
        }
    }

    /**
     * One client does all runs, since each start sends the weights to the servers again.
     *
     * @param victim a server to kill during a last, long answer; null for none
     */
    private Rates bench(List<String> more, @Nullable Process victim) throws IOException, InterruptedException {
        var command = new ArrayList<>(List.of(binaries.resolve("llama-bench").toString(), "-o", "jsonl"));
        command.addAll(List.of("-m", task.model().toString(), "-t", "" + task.threads(), "-r", "" + task.rounds()));
        command.addAll(List.of("-p", "0", "-n", "" + HomeEvening.FIRST_TOKENS));
        command.addAll(List.of("-pg", task.prompt() + ",0", "-pg", "0," + task.tokens()));
        command.addAll(victim == null ? List.of() : List.of("-pg", "0," + ENDLESS_TOKENS));
        command.addAll(more);
        Path errors = Files.createTempFile("llama-bench-", ".log");
        long begun = System.nanoTime();
        Process client =
                new ProcessBuilder(command).redirectError(errors.toFile()).start();
        try (BufferedReader runs = client.inputReader(StandardCharsets.UTF_8)) {
            double repeatedNanos = next(runs, client, errors).path("avg_ns").asDouble() * (task.rounds() - 1);
            var rates = new Rates(
                    (System.nanoTime() - begun - repeatedNanos) / 1e9,
                    next(runs, client, errors).path("avg_ts").asDouble(),
                    next(runs, client, errors).path("avg_ts").asDouble());
            if (victim != null) {
                report.note(afterKill(victim, client));
            }
            return rates;
        } finally {
            client.destroyForcibly().waitFor();
            Files.delete(errors);
        }
    }

    private static JsonNode next(BufferedReader runs, Process client, Path errors)
            throws IOException, InterruptedException {
        if (runs.readLine() instanceof String run) {
            return JsonMapper.shared().readTree(run);
        }
        throw new IOException("llama-bench ended with " + client.waitFor() + ": "
                + Files.readString(errors).lines().reduce((_, later) -> later).orElse("it said nothing"));
    }

    /** Says what becomes of the client. */
    private String afterKill(Process victim, Process client) throws InterruptedException {
        progress.accept("llama.cpp: an rpc-server is killed …");
        if (client.waitFor(KILL_AFTER_SECONDS, TimeUnit.SECONDS)) {
            return "llama.cpp's client ended before an rpc-server was killed";
        }
        long killed = System.nanoTime();
        victim.destroyForcibly();
        if (!client.waitFor(PATIENCE_SECONDS, TimeUnit.SECONDS)) {
            return "llama.cpp's client still hangs " + PATIENCE_SECONDS + " s after an rpc-server was killed";
        }
        return String.format(
                Locale.ROOT,
                "llama.cpp's client ended with exit code %d, %.1f s after an rpc-server was killed: its answer is lost",
                client.exitValue(),
                (System.nanoTime() - killed) / 1e9);
    }

    private static void awaitPorts(List<String> addresses, List<Process> servers)
            throws IOException, InterruptedException {
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        for (int i = 0; i < addresses.size(); i++) {
            String[] address = addresses.get(i).split(":");
            while (true) {
                try (var _ = new java.net.Socket(address[0], Integer.parseInt(address[1]))) {
                    break;
                } catch (IOException notYet) {
                    if (!servers.get(i).isAlive() || System.nanoTime() > until) {
                        throw new IOException("rpc-server did not listen on " + addresses.get(i) + ".", notYet);
                    }
                    TimeUnit.MILLISECONDS.sleep(20);
                }
            }
        }
    }

    private static int freePort() throws IOException {
        try (var socket = new ServerSocket(0)) {
            return socket.getLocalPort();
        }
    }
}
