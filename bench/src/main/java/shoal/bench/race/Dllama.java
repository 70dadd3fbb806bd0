package shoal.bench.race;

import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.TimeUnit;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.model.ModelFile;

/**
 * Runs distributed-llama as a root and one worker on loopback, on random weights in the shape of a model. The rates are those that it
 * prints, which leave out loading and sampling. Its processes live for one turn, so they take no core in between.
 */
public final class Dllama implements AutoCloseable {
    public static final String NAME = "distributed-llama";

    private static final String HOST = "127.0.0.1";
    private static final long START_SECONDS = 30;
    private static final long TURN_MINUTES = 20;

    /** Its summary has a count and a rate for the prompt, and then the same for the answer. */
    private static final Pattern SUMMARY = Pattern.compile("nTokens: (\\d+)\\s+tokens/s: ([0-9.]+)");

    private final Path program;
    private final int threads;
    private final Path folder = Files.createTempDirectory("shoal-bench-dllama-");
    private final Path model = folder.resolve("model.m");
    private final Path tokenizer = folder.resolve("tokenizer.t");
    private final Sizes ours;
    private final Sizes theirs;
    private final List<Process> running = new ArrayList<>();

    /** Ends the worker after a signal, since that would wait for a root for ever. */
    private final Thread atExit = Thread.ofPlatform().unstarted(this::clear);

    /** In tokens a second. */
    public record Rates(double prompt, double answer) {}

    /** @param tokenBytes those that each token reads: all but a separate table of embeddings */
    public record Sizes(long fileBytes, long tokenBytes) {}

    /**
     * Writes its files.
     *
     * @param threads of each process
     * @param context the most tokens of a turn
     */
    public Dllama(Path binaries, Path like, int threads, int context) throws IOException {
        this.threads = threads;
        Runtime.getRuntime().addShutdownHook(atExit);
        try (ModelFile file = ModelFile.open(like)) {
            program = programIn(binaries);
            Gguf header = file.header();
            DllamaFiles files = DllamaFiles.shapedLike(header);
            files.writeModel(model, context);
            files.writeTokenizer(tokenizer);
            TensorInfo embedding = header.requiredTensor("token_embd.weight");
            long all =
                    header.tensors().stream().mapToLong(TensorInfo::sizeBytes).sum();
            ours = new Sizes(
                    file.sizeBytes(), all - (header.tensor("output.weight") == null ? 0 : embedding.sizeBytes()));
            theirs = new Sizes(Files.size(model), Files.size(model) - files.embeddingBytes());
        } catch (IOException | RuntimeException failure) {
            close();
            throw failure;
        }
    }

    /** @throws IOException if the folder does not have it */
    public static Path programIn(Path binaries) throws IOException {
        Path program = binaries.resolve("dllama").toAbsolutePath();
        if (!Files.isRegularFile(program) || !Files.isExecutable(program)) {
            throw new IOException(program + " is missing; run 'make dllama' in a checkout of " + NAME
                    + ", and pass that folder as --peer.");
        }
        return program;
    }

    public Sizes ours() {
        return ours;
    }

    public Sizes theirs() {
        return theirs;
    }

    /** Loads the model, prefills a prompt of two tokens or more, and answers. */
    public Rates turn(int promptTokens, int answerTokens) throws IOException, InterruptedException {
        int port;
        try (var free = new ServerSocket(0, 1, InetAddress.getByName(HOST))) {
            port = free.getLocalPort();
        }
        try {
            Process worker = start("worker", "--host", HOST, "--port", String.valueOf(port));
            awaitListening(worker, port);
            // It counts a prompt's last token as the answer's first, so it gets one more.
            Process root = start(
                    "inference",
                    "--model",
                    model.toString(),
                    "--tokenizer",
                    tokenizer.toString(),
                    "--buffer-float-type",
                    "q80",
                    "--temperature",
                    "0",
                    "--prompt",
                    DllamaFiles.LETTER.repeat(promptTokens),
                    "--steps",
                    String.valueOf(promptTokens + answerTokens),
                    "--workers",
                    HOST + ":" + port);
            if (!root.waitFor(TURN_MINUTES, TimeUnit.MINUTES) || root.exitValue() != 0) {
                throw new IOException("its root failed: " + lastWords("inference"));
            }
            return rates(said("inference"), promptTokens, answerTokens);
        } finally {
            stop();
        }
    }

    /** @throws IOException unless it has computed just so many tokens */
    static Rates rates(String output, int promptTokens, int answerTokens) throws IOException {
        Matcher summary = SUMMARY.matcher(output);
        double[] rates = new double[2];
        int[] wanted = {promptTokens, answerTokens};
        for (int i = 0; i < rates.length; i++) {
            if (!summary.find()) {
                throw new IOException("it printed no rates");
            }
            if (Integer.parseInt(summary.group(1)) != wanted[i]) {
                throw new IOException("it computed " + summary.group(1) + " tokens instead of " + wanted[i]);
            }
            rates[i] = Double.parseDouble(summary.group(2));
        }
        return new Rates(rates[0], rates[1]);
    }

    private synchronized Process start(String mode, String... options) throws IOException {
        var command = new ArrayList<>(List.of(program.toString(), mode, "--nthreads", String.valueOf(threads)));
        command.addAll(List.of(options));
        var builder = new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(folder.resolve(mode).toFile());
        // Shoal maps its weights in huge pages, and this gives them to the rival's heap too.
        builder.environment().putIfAbsent("GLIBC_TUNABLES", "glibc.malloc.hugetlb=1");
        running.add(builder.start());
        return running.getLast();
    }

    /** The worker would take a trial connection for its root, and it buffers its output. So this looks into Linux's table of sockets. */
    private void awaitListening(Process worker, int port) throws IOException, InterruptedException {
        Path sockets = Path.of("/proc/net/tcp");
        if (!Files.exists(sockets)) {
            worker.waitFor(1, TimeUnit.SECONDS);
            return;
        }
        String listening = String.format(Locale.ROOT, ":%04X 00000000:0000 0A", port);
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(START_SECONDS);
        while (!Files.readString(sockets).contains(listening)) {
            if (worker.waitFor(10, TimeUnit.MILLISECONDS) || System.nanoTime() - until > 0) {
                throw new IOException("its worker does not listen: " + lastWords("worker"));
            }
        }
    }

    private String said(String mode) throws IOException {
        return new String(Files.readAllBytes(folder.resolve(mode)), StandardCharsets.UTF_8);
    }

    private String lastWords(String mode) throws IOException {
        return said(mode).strip().lines().reduce((_, later) -> later).orElse("it said nothing");
    }

    private synchronized void stop() {
        running.forEach(process -> process.destroyForcibly().onExit().join());
        running.clear();
    }

    private synchronized void clear() {
        stop();
        for (Path file : List.of(model, tokenizer, folder.resolve("worker"), folder.resolve("inference"), folder)) {
            file.toFile().delete();
        }
    }

    @Override
    public void close() {
        clear();
        try {
            Runtime.getRuntime().removeShutdownHook(atExit);
        } catch (IllegalStateException shuttingDown) {
            // The hook runs already, and finds nothing left.
        }
    }
}
