package shoal.bench.serving;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.OutputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import java.util.stream.IntStream;
import shoal.verticles.order.ModelStatus;
import shoal.verticles.order.OrderCodec;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/** Asks a swarm over HTTP and notes when each token came. */
final class Client implements AutoCloseable {
    private static final JsonMapper JSON = JsonMapper.builder().build();
    private static final Duration PATIENCE = Duration.ofMinutes(5);

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final ExecutorService readers = Executors.newVirtualThreadPerTaskExecutor();
    private final String base;
    private final Duration silence;

    /** @param base URL as the coordinator prints it */
    Client(String base) {
        this(base, PATIENCE);
    }

    /** @param silence after which an answer counts as lost */
    Client(String base, Duration silence) {
        this.base = base;
        this.silence = silence;
    }

    /**
     * One answer.
     *
     * @param askedNanos when it was asked for
     * @param tokenNanos when each piece came
     * @param text of the pieces together
     * @param error what the coordinator said instead, or empty
     */
    record Answer(
            long askedNanos,
            long[] tokenNanos,
            String text,
            List<String> nodes,
            int promptTokens,
            int cachedTokens,
            int tokens,
            int recoveries,
            String error) {
        double firstTokenSeconds() {
            return tokenNanos.length == 0 ? Double.NaN : (tokenNanos[0] - askedNanos) / 1e9;
        }

        /** Tokens a second behind the first. */
        double rate() {
            return tokenNanos.length < 2
                    ? Double.NaN
                    : (tokenNanos.length - 1) * 1e9 / (tokenNanos[tokenNanos.length - 1] - tokenNanos[0]);
        }

        /** Tokens a second of answers that ran at once, from the first token of any to the last. */
        static double rateTogether(List<Answer> answers) {
            var times = answers.stream()
                    .flatMapToLong(answer -> Arrays.stream(answer.tokenNanos))
                    .summaryStatistics();
            return (times.getCount() - answers.size()) * 1e9 / (times.getMax() - times.getMin());
        }

        /** The gap in the middle of all gaps between tokens, in milliseconds. */
        double medianGapMillis() {
            double[] gaps = sortedGapsMillis();
            return gaps.length == 0 ? Double.NaN : gaps[gaps.length / 2];
        }

        double[] sortedGapsMillis() {
            return IntStream.range(1, tokenNanos.length)
                    .mapToDouble(i -> (tokenNanos[i] - tokenNanos[i - 1]) / 1e6)
                    .sorted()
                    .toArray();
        }
    }

    /** Asks and reads to the end. @param heard gets the number of each piece when it comes, from 0 */
    Answer ask(String prompt, int tokens, IntConsumer heard) throws IOException, InterruptedException {
        return ask(greedy(tokens).put("prompt", prompt), heard);
    }

    /** Asks with token ids, so that the prompt's length is exact. */
    Answer ask(int[] prompt, int tokens) throws IOException {
        ObjectNode body = greedy(tokens);
        Arrays.stream(prompt).forEach(body.putArray("prompt")::add);
        return ask(body, _ -> {});
    }

    /** The log probability of each token of a greedy answer. */
    List<Double> logProbabilities(String prompt, int tokens) throws IOException, InterruptedException {
        ObjectNode body = greedy(tokens).put("prompt", prompt).put("logprobs", 1);
        String answer = post("/completions", body);
        JsonNode values = JSON.readTree(answer).at("/choices/0/logprobs/token_logprobs");
        if (!values.isArray()) {
            throw new IOException("the swarm says " + answer);
        }
        return values.valueStream().map(JsonNode::asDouble).toList();
    }

    /** Has the stages prove one token, and discards the result. */
    void prove() throws IOException, InterruptedException {
        post("/shoal/proof", JSON.createObjectNode().put("prompt", "a").put("tokens", 1));
    }

    private String post(String route, ObjectNode body) throws IOException, InterruptedException {
        return http.send(
                        HttpRequest.newBuilder(URI.create(base + route))
                                .header("Content-Type", "application/json")
                                .timeout(PATIENCE)
                                .POST(HttpRequest.BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body)))
                                .build(),
                        HttpResponse.BodyHandlers.ofString())
                .body();
    }

    static ObjectNode greedy(int tokens) {
        return JSON.createObjectNode().put("max_tokens", tokens).put("temperature", 0);
    }

    Answer ask(ObjectNode body, IntConsumer heard) throws IOException {
        return ask(body, heard, _ -> {});
    }

    /** @param calls gets each piece of a tool call, if the body is a chat's */
    Answer ask(ObjectNode body, IntConsumer heard, Consumer<JsonNode> calls) throws IOException {
        String route = body.has("messages") ? "/chat/completions" : "/completions";
        body.put("stream", true);
        body.putObject("stream_options").put("include_usage", true);
        // A blocking connection takes less from the swarm's cores than HttpClient, which hands each token through three
        // threads.
        var request = (HttpURLConnection) URI.create(base + route).toURL().openConnection(Proxy.NO_PROXY);
        request.setReadTimeout((int) silence.toMillis());
        request.setRequestProperty("Content-Type", "application/json");
        request.setDoOutput(true);
        long asked = System.nanoTime();
        try (OutputStream out = request.getOutputStream()) {
            out.write(JSON.writeValueAsBytes(body));
        }
        if (request.getResponseCode() != 200) {
            try (InputStream in = request.getErrorStream()) {
                throw new IOException("the swarm says " + new String(in.readAllBytes(), StandardCharsets.UTF_8));
            }
        }
        var times = new ArrayList<Long>();
        var text = new StringBuilder();
        var nodes = new ArrayList<String>();
        int promptTokens = 0;
        int cached = 0;
        int generated = 0;
        int recoveries = 0;
        String error = "";
        try (var lines = new BufferedReader(new InputStreamReader(request.getInputStream(), StandardCharsets.UTF_8))) {
            for (String line = lines.readLine(); line != null; line = lines.readLine()) {
                if (!line.startsWith("data: {")) {
                    continue;
                }
                long now = System.nanoTime();
                JsonNode chunk = JSON.readTree(line.substring("data: ".length()));
                JsonNode choice = chunk.path("choices").path(0);
                JsonNode delta = choice.path("delta");
                String piece =
                        delta.path("content").asString("") + choice.path("text").asString("");
                delta.path("tool_calls").forEach(calls);
                if (choice.path("text").isString() || !piece.isEmpty() || delta.has("tool_calls")) {
                    text.append(piece);
                    if (!choice.path("finish_reason").isString()) {
                        times.add(now);
                        heard.accept(times.size() - 1);
                    }
                }
                chunk.path("shoal")
                        .path("stages")
                        .forEach(stage -> nodes.add(stage.path("node").asString()));
                recoveries = Math.max(
                        recoveries, chunk.path("shoal").path("recoveries").asInt(0));
                promptTokens = Math.max(
                        promptTokens, chunk.path("usage").path("prompt_tokens").asInt(0));
                cached = chunk.at("/usage/prompt_tokens_details/cached_tokens").asInt(cached);
                generated = Math.max(
                        generated, chunk.path("usage").path("completion_tokens").asInt(0));
                error = chunk.path("error").path("message").asString(error);
            }
        }
        return new Answer(
                asked,
                times.stream().mapToLong(Long::longValue).toArray(),
                text.toString(),
                nodes,
                promptTokens,
                cached,
                generated,
                recoveries,
                error);
    }

    Answer ask(String prompt, int tokens) throws IOException, InterruptedException {
        return ask(prompt, tokens, _ -> {});
    }

    /** Several at once. @param heard gets the number of each piece of any */
    List<Answer> askAll(List<String> prompts, int tokens, IntConsumer heard) throws IOException, InterruptedException {
        var asking = new ArrayList<Future<Answer>>();
        for (String prompt : prompts) {
            Callable<Answer> one = () -> ask(prompt, tokens, heard);
            asking.add(readers.submit(one));
        }
        var answers = new ArrayList<Answer>();
        for (Future<Answer> each : asking) {
            answers.add(await(each));
        }
        return answers;
    }

    Future<Answer> askLater(String prompt, int tokens) {
        return readers.submit(() -> ask(prompt, tokens));
    }

    static Answer await(Future<Answer> answer) throws IOException, InterruptedException {
        try {
            return answer.get();
        } catch (ExecutionException failure) {
            throw new IOException("an answer failed: " + failure.getCause(), failure);
        }
    }

    /** Asks for one token and discards it. Cancelling the future closes the connection. */
    Future<?> askUnread(String prompt) {
        var body = JSON.createObjectNode().put("prompt", prompt).put("max_tokens", 1);
        return http.sendAsync(
                HttpRequest.newBuilder(URI.create(base + "/completions"))
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofByteArray(JSON.writeValueAsBytes(body)))
                        .build(),
                HttpResponse.BodyHandlers.discarding());
    }

    /** What the stages have done so far. */
    Work work() throws IOException, InterruptedException {
        return Work.parse(http.send(
                        HttpRequest.newBuilder(URI.create(base).resolve("/metrics"))
                                .timeout(PATIENCE)
                                .build(),
                        HttpResponse.BodyHandlers.ofString())
                .body());
    }

    /** The machines as the coordinator lists them. */
    ModelStatus machines() throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create(base + "/shoal/nodes"))
                .timeout(PATIENCE)
                .build();
        return OrderCodec.read(
                ModelStatus.class,
                JSON.readTree(
                        http.send(request, HttpResponse.BodyHandlers.ofString()).body()));
    }

    @Override
    public void close() {
        readers.shutdownNow();
        http.shutdownNow();
    }
}
