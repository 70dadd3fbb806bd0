package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.Semaphore;
import java.util.concurrent.ThreadFactory;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.LockSupport;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import java.util.stream.Stream;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Clients of a coordinator's HTTP server: several answers at once, heard line by line. */
final class Streams implements AutoCloseable {
    static final JsonMapper JSON = JsonMapper.builder().build();

    /** This bans the end tokens of the tiny Qwen models, whose random answers would end early. */
    static final String NO_END = ",\"logit_bias\":{\"286\":-100,\"288\":-100}";

    private static final Duration BOUND = Duration.ofSeconds(120);
    private static final long BETWEEN_NANOS = 100_000_000;

    private final String base;
    private final int tokens;
    private final boolean resumable;
    private final String model;
    private String moreFields = "";
    private IntFunction<String> prompts = number -> "Once upon a time number " + number;
    private final ExecutorService readers;
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();

    /**
     * An answer that is whole.
     *
     * @param last its last chunk with a choice
     * @param resumed whether a second coordinator was asked for the rest
     */
    record Told(String text, JsonNode last, boolean resumed) {}

    /** Answers that are under way. */
    record UnderWay(List<Future<List<String>>> lines, CountDownLatch begun, Semaphore heard) {
        /** Waits until each has said something, and then for so many lines of all together. */
        void awaitAll(int more) throws InterruptedException {
            awaitAll();
            heard.drainPermits();
            assertTrue(heard.tryAcquire(more, BOUND.toSeconds(), TimeUnit.SECONDS), "the answers do not go on");
        }

        /** Waits until each has said something. */
        void awaitAll() throws InterruptedException {
            assertTrue(begun.await(BOUND.toSeconds(), TimeUnit.SECONDS), "an answer did not begin");
        }

        /** Waits for the ends. Fails on an answer that ends with an error. */
        List<Told> told() throws Exception {
            var told = new ArrayList<Told>();
            for (Future<List<String>> each : lines) {
                List<String> all = each.get(BOUND.toSeconds(), TimeUnit.SECONDS);
                List<String> events =
                        all.stream().filter(line -> line.startsWith("data: ")).toList();
                assertFalse(events.isEmpty(), () -> "no answer, but: " + String.join("\n", all));
                assertEquals("data: [DONE]", events.getLast(), () -> String.join("\n", events));
                List<JsonNode> chunks = events.stream()
                        .limit(events.size() - 1)
                        .map(line -> JSON.readTree(line.substring("data: ".length())))
                        .toList();
                assertTrue(
                        chunks.stream().noneMatch(chunk -> chunk.has("error")),
                        () -> chunks.getLast().toString());
                told.add(new Told(
                        String.join(
                                "",
                                chunks.stream()
                                        .map(chunk -> chunk.path("choices")
                                                .path(0)
                                                .path("text")
                                                .asString(""))
                                        .toList()),
                        chunks.getLast(),
                        false));
            }
            return told;
        }

        List<String> texts() throws Exception {
            return told().stream().map(Told::text).toList();
        }
    }

    /** @param base of the API, with /v1 */
    Streams(String base, int tokens) {
        this(base, tokens, false);
    }

    Streams(String base, int tokens, boolean resumable) {
        this(base, tokens, resumable, "default");
    }

    /** @param resumable whether answers go on for a while when the connection breaks */
    Streams(String base, int tokens, boolean resumable, String model) {
        this(base, tokens, resumable, model, Thread.ofVirtual().factory());
    }

    /** On a switch only {@link #begin} reaches the machine, since the other methods ask on their caller's thread. */
    Streams(Computer machine, int tokens) {
        this(machine.api(), tokens, false, "default", machine.threads());
    }

    /** One greedy answer. */
    static String answer(Computer machine, int tokens) throws Exception {
        try (var client = new Streams(machine, tokens)) {
            return client.begin(1).texts().getFirst();
        }
    }

    private Streams(String base, int tokens, boolean resumable, String model, ThreadFactory threads) {
        readers = Executors.newThreadPerTaskExecutor(threads);
        this.base = base;
        this.tokens = tokens;
        this.resumable = resumable;
        this.model = model;
    }

    /** Its requests ban the end tokens of the tiny Qwen models. In another vocabulary those ids are words. */
    Streams withoutEnd() {
        moreFields = NO_END;
        return this;
    }

    /** The same for any vocabulary. */
    Streams ignoringEnd() {
        moreFields = ",\"ignore_eos\":true";
        return this;
    }

    Streams about(String prompt) {
        return about(_ -> prompt);
    }

    /** @param prompts by the request's number */
    Streams about(IntFunction<String> prompts) {
        this.prompts = prompts;
        return this;
    }

    /** Half of the requests are greedy, the others draw with a seed. */
    private HttpRequest request(int number) {
        String body = "{\"model\":\"" + model + "\",\"prompt\":\"" + prompts.apply(number) + "\",\"max_tokens\":"
                + tokens
                + ",\"temperature\":" + number % 2 + ",\"seed\":" + number
                + moreFields + (resumable ? ",\"stream_options\":{\"resumable\":true}" : "") + ",\"stream\":true}";
        return HttpRequest.newBuilder(URI.create(base + "/completions"))
                .timeout(BOUND)
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
    }

    /** Asks for so many answers at once. */
    UnderWay begin(int count) {
        var begun = new CountDownLatch(count);
        var heard = new Semaphore(0);
        var lines = new ArrayList<Future<List<String>>>();
        for (int i = 0; i < count; i++) {
            HttpRequest request = request(i);
            lines.add(readers.submit(() -> lines(request, begun, heard)));
        }
        return new UnderWay(lines, begun, heard);
    }

    /** All lines of an answer; counts down at the third piece, when it is in the middle. */
    private List<String> lines(HttpRequest request, CountDownLatch begun, Semaphore heard)
            throws IOException, InterruptedException {
        var lines = new ArrayList<String>();
        try (Stream<String> body =
                http.send(request, HttpResponse.BodyHandlers.ofLines()).body()) {
            body.forEach(line -> {
                lines.add(line);
                heard.release();
                if (lines.size() == 6) {
                    begun.countDown();
                }
            });
        } catch (UncheckedIOException broken) {
            return lines; // the last of them tells that it is not whole
        }
        return lines;
    }

    /** Begins an answer, loses the connection in the middle of it, and goes on with it. */
    String beginAndComeBack() throws IOException, InterruptedException {
        var heard = new ArrayList<String>();
        try (Stream<String> body =
                http.send(request(0), HttpResponse.BodyHandlers.ofLines()).body()) {
            body.limit(5).forEach(heard::add);
        }
        List<String> whole = heard.subList(0, heard.lastIndexOf("") + 1);
        String id = chunks(whole).getFirst().path("id").asString();
        String last = whole.stream()
                .filter(line -> line.startsWith("id: "))
                .reduce((_, later) -> later)
                .orElseThrow();
        return text(whole) + text(rest(id, last.substring("id: ".length())));
    }

    /** Returns the lines of a chat completion, and drops the connection after the limit. */
    List<String> chat(String body, int limit) throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(URI.create(base + "/chat/completions"))
                .timeout(BOUND)
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
        try (Stream<String> lines =
                http.send(request, HttpResponse.BodyHandlers.ofLines()).body()) {
            return lines.limit(limit).toList();
        }
    }

    /** Goes on with broken answers at another coordinator, behind the last events that came. */
    List<Told> goOn(UnderWay broken) throws Exception {
        var told = new ArrayList<Told>();
        for (Future<List<String>> each : broken.lines()) {
            List<String> heard = each.get(BOUND.toSeconds(), TimeUnit.SECONDS);
            int last = -1;
            for (int i = 0; i + 1 < heard.size(); i++) { // an event is whole with its data
                if (heard.get(i).startsWith("id: ") && isWhole(heard.get(i + 1))) {
                    last = i;
                }
            }
            assertTrue(last >= 0, () -> String.join("\n", heard));
            List<String> before = heard.subList(0, last + 2);
            String id = chunks(before).getFirst().path("id").asString();
            if (before.getLast().equals("data: [DONE]")) {
                told.add(new Told(text(before), chunks(before).getLast(), false));
                continue; // it was whole before the connection ended
            }
            List<String> rest = rest(id, heard.get(last).substring("id: ".length()));
            // The connection may have ended between the last chunk and [DONE].
            boolean resumed = !chunks(rest).isEmpty();
            told.add(new Told(
                    text(before) + text(rest), chunks(resumed ? rest : before).getLast(), resumed));
        }
        return told;
    }

    private static boolean isWhole(String line) {
        return line.equals("data: [DONE]") || line.startsWith("data: {") && line.endsWith("}");
    }

    /** Asks until the coordinator is ready. */
    List<String> rest(String id, String last) throws IOException, InterruptedException {
        HttpRequest ask = HttpRequest.newBuilder(URI.create(base + "/shoal/streams/" + id))
                .timeout(BOUND)
                .header("Last-Event-ID", last)
                .build();
        long until = System.nanoTime() + BOUND.toNanos();
        HttpResponse<String> answer = http.send(ask, HttpResponse.BodyHandlers.ofString());
        while (answer.statusCode() == 503) {
            assertTrue(System.nanoTime() < until, answer.body());
            LockSupport.parkNanos(BETWEEN_NANOS);
            answer = http.send(ask, HttpResponse.BodyHandlers.ofString());
        }
        assertEquals(200, answer.statusCode(), answer.body());
        assertTrue(answer.body().endsWith("data: [DONE]\n\n"), answer.body());
        return answer.body().lines().toList();
    }

    static List<JsonNode> chunks(List<String> lines) {
        return lines.stream()
                .filter(line -> line.startsWith("data: {") && line.endsWith("}"))
                .map(line -> JSON.readTree(line.substring("data: ".length())))
                .toList();
    }

    private static String text(List<String> lines) {
        return String.join(
                "",
                chunks(lines).stream()
                        .map(chunk -> chunk.path("choices").path(0).path("text").asString(""))
                        .toList());
    }

    /** Begins an answer and goes away in the middle of it. */
    void beginAndLeave() throws IOException, InterruptedException {
        try (Stream<String> body =
                http.send(request(0), HttpResponse.BodyHandlers.ofLines()).body()) {
            body.limit(4).forEach(_ -> {});
        }
    }

    JsonNode swarm() throws IOException, InterruptedException {
        HttpRequest ask = HttpRequest.newBuilder(URI.create(base + "/shoal/nodes"))
                .timeout(BOUND)
                .build();
        return JSON.readTree(
                http.send(ask, HttpResponse.BodyHandlers.ofString()).body());
    }

    /** Asks how the swarm is until it is as wanted. Fails with what it was last. */
    JsonNode awaitSwarm(Predicate<JsonNode> wanted) throws IOException, InterruptedException {
        long until = System.nanoTime() + BOUND.toNanos();
        JsonNode swarm = swarm();
        while (!wanted.test(swarm)) {
            assertTrue(System.nanoTime() < until, swarm.toString());
            LockSupport.parkNanos(BETWEEN_NANOS); // each question is one to every machine
            swarm = swarm();
        }
        return swarm;
    }

    /** Waits until this port takes requests. A member learns that its swarm is ready a little after the coordinator does. */
    void awaitHealth() throws IOException, InterruptedException {
        long until = System.nanoTime() + BOUND.toNanos();
        HttpRequest ask = HttpRequest.newBuilder(URI.create(base).resolve("/health"))
                .timeout(BOUND)
                .build();
        for (HttpResponse<String> health;
                (health = http.send(ask, HttpResponse.BodyHandlers.ofString())).statusCode() != 200; ) {
            assertTrue(System.nanoTime() < until, health.body());
            LockSupport.parkNanos(BETWEEN_NANOS);
        }
    }

    /** The state of a machine, or "" if it is not listed. */
    static String state(JsonNode swarm, String node) {
        for (JsonNode each : swarm.path("nodes")) {
            if (each.path("id").asString().equals(node)) {
                return each.path("state").asString();
            }
        }
        return "";
    }

    /** Ids of nodes in a state. */
    static List<String> in(JsonNode swarm, String state) {
        var ids = new ArrayList<String>();
        swarm.path("nodes").forEach(each -> {
            if (each.path("state").asString().equals(state)) {
                ids.add(each.path("id").asString());
            }
        });
        return ids;
    }

    @Override
    public void close() {
        readers.shutdownNow();
        http.shutdownNow();
    }

    /** The value of one of the coordinator's counters. */
    long counter(String name) throws IOException, InterruptedException {
        HttpRequest ask = HttpRequest.newBuilder(URI.create(base).resolve("/metrics"))
                .timeout(BOUND)
                .build();
        return http.send(ask, HttpResponse.BodyHandlers.ofString())
                .body()
                .lines()
                .filter(line -> line.startsWith(name))
                .mapToLong(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' ') + 1)))
                .sum();
    }

    /** Those of a greedy completion. They tell two computations apart where the tokens are the same. */
    static List<Float> logprobs(Computer machine, String prompt, int tokens) {
        String request = JSON.writeValueAsString(
                Map.of("prompt", prompt, "max_tokens", tokens, "temperature", 0, "logprobs", 1));
        return JSON.readTree(machine.request("POST", "/v1/completions", request).body())
                .requiredAt("/choices/0/logprobs/token_logprobs")
                .valueStream()
                .map(each -> (float) each.asDouble())
                .toList();
    }

    /** The same from what {@code shoal generate --logprobs --json} has printed. */
    static List<Float> logprobs(JsonNode generated) {
        return generated
                .required("logprobs")
                .valueStream()
                .map(each -> (float) each.required("logprob").asDouble())
                .toList();
    }
}
