package shoal.bench.serving;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.InetAddress;
import java.net.Proxy;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import shoal.bench.report.FatJar;
import shoal.bench.report.ProcessMemory;
import shoal.testkit.lab.Run;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** One start of a server on loopback. Its answers are asked for in Ollama's API. */
final class DailyServer implements AutoCloseable {
    /** For a machine that takes turns with another process. It would give way to that one, and be slow in its own turn. */
    static final String IN_TURNS = "--set=compute.givesWay=false";

    private static final Duration PATIENCE = Duration.ofMinutes(5);
    private static final Duration POLL = Duration.ofMillis(50);

    private final Launch launch;
    private final long begunNanos = System.nanoTime();
    private final Run run;

    /** @param model the name that requests give */
    record Launch(String name, ProcessBuilder command, int port, String model) {}

    /** @param rate tokens a second behind the first */
    record Answer(double sinceStartSeconds, double rate, int tokens) {}

    /**
     * @param text with its tool calls
     * @param promptSeconds until the first token, by the server's clock
     * @param decodeSeconds behind the first token
     * @param pieceNanos when each piece of the stream came; never empty
     */
    record Reply(
            String text,
            boolean callsTool,
            int promptTokens,
            double promptSeconds,
            int tokens,
            double decodeSeconds,
            List<Long> pieceNanos) {
        /** Exact where each piece is one token. */
        double tokensAfter(long nanos) {
            return (double) tokens
                    * pieceNanos.stream().filter(each -> each > nanos).count()
                    / pieceNanos.size();
        }
    }

    DailyServer(Launch launch) throws IOException {
        this.launch = launch;
        run = new Run(launch.name(), launch.command().start(), Path.of(""), PATIENCE);
    }

    /** A server that runs already. */
    DailyServer(Run running, int port) {
        launch = new Launch(running.name, new ProcessBuilder(), port, "default");
        run = running;
    }

    /** @param words {@code up} or {@code join}, with their arguments */
    static Launch shoal(Path scratch, String... words) throws IOException {
        int port = freePort();
        ProcessBuilder command = command(scratch, words);
        command.command().addAll(List.of("--listen-addr", "127.0.0.1", "--port", String.valueOf(port)));
        return new Launch("Shoal", command, port, "default");
    }

    /** Any command, for the machine whose store is in that folder. */
    static ProcessBuilder command(Path scratch, String... words) throws IOException {
        ProcessBuilder command =
                logged(Files.createDirectories(scratch), FatJar.script().toString());
        command.command().addAll(List.of(words));
        command.command().add("--store=" + scratch.resolve("shoal"));
        return command;
    }

    /** Imports the model into a folder of its own. */
    static Launch ollama(Path program, Path model, Path scratch) throws IOException, InterruptedException {
        int port = freePort();
        Path recipe = Files.writeString(scratch.resolve("Modelfile"), "FROM " + model.toAbsolutePath() + "\n");
        ProcessBuilder serve = logged(scratch, program.toString(), "serve");
        ProcessBuilder create = logged(scratch, program.toString(), "create", "m", "-f", recipe.toString());
        for (ProcessBuilder each : List.of(serve, create)) {
            each.environment()
                    .putAll(Map.of(
                            "OLLAMA_HOST",
                            "127.0.0.1:" + port,
                            "OLLAMA_MODELS",
                            scratch.resolve("ollama").toString(),
                            "OLLAMA_NO_CLOUD",
                            "1",
                            "HOME",
                            scratch.toString()));
        }
        var launch = new Launch("Ollama", serve, port, "m");
        try (var server = new DailyServer(launch)) {
            server.retry(() -> {
                new Socket(InetAddress.getLoopbackAddress(), port).close();
                return true;
            });
            if (create.start().waitFor() != 0) {
                throw new IOException("ollama does not take " + model + ": " + lastLine(server.log()));
            }
        }
        return launch;
    }

    /** @param options of llama-server, beside its model and its address */
    static Launch llamaServer(Path program, Path model, Path scratch, List<String> options) throws IOException {
        int port = freePort();
        ProcessBuilder serve = logged(
                scratch,
                program.toString(),
                "-m",
                model.toString(),
                "--host",
                "127.0.0.1",
                "--port",
                String.valueOf(port));
        serve.command().addAll(options);
        return new Launch("llama-server", serve, port, "m");
    }

    private static ProcessBuilder logged(Path scratch, String... command) {
        return new ProcessBuilder(command)
                .redirectErrorStream(true)
                .redirectOutput(
                        ProcessBuilder.Redirect.appendTo(scratch.resolve("log").toFile()));
    }

    private static int freePort() throws IOException {
        try (var socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    /** All that the server has printed. */
    private String log() throws IOException {
        return launch.command().redirectOutput().file() instanceof File file ? read(file.toPath()) : run.output();
    }

    /** The code that {@code up} has printed. */
    String invitation() throws IOException {
        return log().replaceFirst("(?s).*shoal join (sh1-\\S+).*", "$1");
    }

    /** The same, of a machine that has only just started. */
    String awaitInvitation() throws IOException, InterruptedException {
        return retry(() -> {
            if (!log().contains("shoal join sh1-")) {
                throw new IOException("it has printed no invitation");
            }
            return invitation();
        });
    }

    static String read(Path log) throws IOException {
        return new String(Files.readAllBytes(log), StandardCharsets.UTF_8);
    }

    static String lastLine(String log) {
        return log.strip().lines().reduce((_, later) -> later).orElse("it logged nothing");
    }

    private interface Attempt<T> {
        T make() throws IOException;
    }

    private <T> T retry(Attempt<T> attempt) throws IOException, InterruptedException {
        long sinceNanos = System.nanoTime();
        while (true) {
            try {
                return attempt.make();
            } catch (IOException notYet) {
                if (run.process.waitFor(POLL) || System.nanoTime() - sinceNanos > PATIENCE.toNanos()) {
                    throw new IOException(launch.name() + " does not answer: " + lastLine(log()), notYet);
                }
            }
        }
    }

    /** Each differs from its start, so that none is in a cache, and begins a story, so that a trained model does not stop early. */
    static String prompt(int number) {
        return number + ". A long and detailed history of the river trade. In the beginning,";
    }

    /** Asks until it answers. */
    Answer firstAnswer(String prompt, int tokens) throws IOException, InterruptedException {
        return retry(() -> answer(prompt, tokens));
    }

    Answer answer(String prompt, int tokens) throws IOException {
        ObjectNode body = JsonMapper.shared()
                .createObjectNode()
                .put("model", launch.model())
                .put("prompt", prompt)
                .put("raw", true);
        body.putObject("options").put("num_predict", tokens).put("temperature", 0);
        HttpURLConnection request = post("/api/generate", body);
        try (var lines = new BufferedReader(new InputStreamReader(request.getInputStream(), StandardCharsets.UTF_8))) {
            String last = String.valueOf(lines.readLine());
            long first = System.nanoTime();
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                last = line;
            }
            long nanos = System.nanoTime() - first;
            JsonNode end = JsonMapper.shared().readTree(last);
            if (!end.has("eval_count")) {
                throw new IOException(launch.name() + " says " + last);
            }
            return new Answer(
                    (first - begunNanos) / 1e9,
                    (end.path("eval_count").asInt() - 1) * 1e9 / nanos,
                    end.path("eval_count").asInt());
        }
    }

    /** Streams an answer, and keeps the model loaded. */
    Reply chat(ObjectNode body) throws IOException {
        HttpURLConnection request =
                post("/api/chat", body.deepCopy().put("model", launch.model()).put("keep_alive", -1));
        InputStream refusal = request.getResponseCode() == 200 ? null : request.getErrorStream();
        var text = new StringBuilder();
        var calls = new StringBuilder();
        var times = new ArrayList<Long>();
        try (var lines = new BufferedReader(
                new InputStreamReader(refusal != null ? refusal : request.getInputStream(), StandardCharsets.UTF_8))) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                long now = System.nanoTime();
                JsonNode piece = JsonMapper.shared().readTree(line);
                if (piece.has("error")) {
                    throw new IOException(line);
                }
                int before = text.length();
                text.append(piece.at("/message/thinking").asString(""))
                        .append(piece.at("/message/content").asString(""));
                piece.at("/message/tool_calls").forEach(call -> calls.append(call.path("function")));
                boolean done = piece.path("done").asBoolean(false);
                // An empty piece only keeps the connection open during a long prefill.
                if (text.length() > before || (done && times.isEmpty())) {
                    times.add(now);
                }
                if (done) {
                    // A call is held back until it is whole, so only the server knows when its first token came.
                    long nanos = body.has("tools") ? piece.path("eval_duration").asLong(0) : now - times.getFirst();
                    return new Reply(
                            text.append(calls).toString(),
                            !calls.isEmpty(),
                            piece.path("prompt_eval_count").asInt(0),
                            piece.path("prompt_eval_duration").asLong(0) / 1e9,
                            piece.path("eval_count").asInt(0),
                            nanos / 1e9,
                            times);
                }
            }
        } catch (JacksonException garbled) {
            throw new IOException("the answer is no JSON: " + garbled.getOriginalMessage(), garbled);
        }
        throw new IOException("the answer broke off: " + lastLine(log()));
    }

    JsonNode get(String path) throws IOException {
        try (InputStream body = open(path).getInputStream()) {
            return JsonMapper.shared().readTree(body);
        }
    }

    private HttpURLConnection open(String path) throws IOException {
        var request = (HttpURLConnection)
                URI.create("http://127.0.0.1:" + launch.port() + path).toURL().openConnection(Proxy.NO_PROXY);
        request.setReadTimeout((int) Duration.ofHours(2).toMillis()); // Ollama is silent while it prefills a prompt.

        return request;
    }

    private HttpURLConnection post(String path, ObjectNode body) throws IOException {
        HttpURLConnection request = open(path);
        request.setRequestProperty("Content-Type", "application/json");
        request.setDoOutput(true);
        try (OutputStream out = request.getOutputStream()) {
            out.write(JsonMapper.shared().writeValueAsBytes(body));
        }
        return request;
    }

    byte[] ask(String path, ObjectNode body) throws IOException {
        try (InputStream answer = post(path, body).getInputStream()) {
            return answer.readAllBytes();
        }
    }

    /** Asks until the request is answered. */
    void awaitAnswer(String path, ObjectNode body) throws IOException, InterruptedException {
        retry(() -> ask(path, body));
    }

    /** Asks for a page until it is as wanted. */
    void await(String path, Predicate<JsonNode> wanted) throws IOException, InterruptedException {
        retry(() -> {
            if (!wanted.test(get(path))) {
                throw new IOException(path + " does not change");
            }
            return true;
        });
    }

    /** @param page of {@code /v1/shoal/nodes} */
    static long nodesWithLayers(JsonNode page) {
        return OrderCodec.read(ModelStatus.class, page).nodes().stream()
                .filter(node -> !node.layers().isEmpty())
                .count();
    }

    void unload() throws IOException, InterruptedException {
        post(
                        "/api/generate",
                        JsonMapper.shared()
                                .createObjectNode()
                                .put("model", launch.model())
                                .put("keep_alive", 0))
                .getInputStream()
                .close();
        await("/api/ps", page -> page.path("models").isEmpty());
    }

    double seconds() {
        return (System.nanoTime() - begunNanos) / 1e9;
    }

    /** Ollama computes in a child. */
    List<ProcessHandle> family() {
        return Stream.concat(Stream.of(run.process.toHandle()), run.process.descendants())
                .toList();
    }

    Duration processorTime() {
        return family().stream()
                .flatMap(each -> each.info().totalCpuDuration().stream())
                .reduce(Duration.ZERO, Duration::plus);
    }

    long residentBytes() {
        return family().stream()
                .mapToLong(each -> ProcessMemory.residentBytes(each.pid()))
                .sum();
    }

    long threads() {
        return tasks().count();
    }

    private Stream<File> tasks() {
        return family().stream()
                .flatMap(each -> Stream.ofNullable(new File("/proc/" + each.pid() + "/task").listFiles()))
                .flatMap(Stream::of);
    }

    double percentOfACore(Duration window) throws InterruptedException {
        Map<File, Long> before = tasks().collect(Collectors.toMap(task -> task, DailyServer::ranNanos));
        Thread.sleep(window);
        return 100.0
                * tasks().mapToLong(task -> Math.max(0, ranNanos(task) - before.getOrDefault(task, 0L)))
                        .sum()
                / window.toNanos();
    }

    /** The scheduler counts nanoseconds, where a process's own times have only hundredths of a second. */
    private static long ranNanos(File task) {
        try {
            return Long.parseLong(
                    Files.readString(task.toPath().resolve("schedstat")).replaceFirst("(?s) .*", ""));
        } catch (IOException ended) {
            return 0;
        }
    }

    @Override
    public void close() {
        List<ProcessHandle> all = family();
        run.process.destroy();
        run.process
                .onExit()
                .completeOnTimeout(run.process, 30, TimeUnit.SECONDS)
                .join();
        all.forEach(ProcessHandle::destroyForcibly);
    }
}
