package shoal.verticles.cli;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;

/** Stands between an agent and a swarm with {@link ScriptedModel#writeReader}'s model, and notes the agent's turns. */
final class AgentProxy implements AutoCloseable {
    /** What happens to a turn whose stream has begun, before the swarm gets it. */
    interface Disturbance {
        void before(int turn, OutputStream stream) throws IOException, InterruptedException;
    }

    /** How many parts had been read at each request. A summary or a retry repeats a number. */
    final List<Integer> turns = new CopyOnWriteArrayList<>();

    /** The end of each request and of its answer, which tell why a turn was repeated. */
    final List<String> exchanges = new CopyOnWriteArrayList<>();

    /** So many more requests get a 503. */
    final AtomicInteger refusals = new AtomicInteger();

    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final HttpClient client =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final HttpServer server;
    private final URI swarm;
    private final Disturbance disturbance;

    AgentProxy(URI swarm, Disturbance disturbance) throws IOException {
        this.swarm = swarm;
        this.disturbance = disturbance;
        server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setExecutor(threads);
        server.createContext("/v1/", exchange -> {
            try (exchange) {
                pass(exchange);
            } catch (InterruptedException closed) {
                Thread.currentThread().interrupt();
            }
        });
        server.start();
    }

    URI address() {
        return URI.create("http://127.0.0.1:" + server.getAddress().getPort());
    }

    private void pass(HttpExchange exchange) throws IOException, InterruptedException {
        String body = new String(exchange.getRequestBody().readAllBytes(), StandardCharsets.UTF_8);
        // An agent that forgets its work with each summary would never end.
        if (body.isEmpty() || turns.size() > 2 * ScriptedModel.PARTS) {
            exchange.sendResponseHeaders(400, -1);
            return;
        }
        if (refusals.getAndDecrement() > 0) {
            exchange.sendResponseHeaders(503, -1);
            return;
        }
        var request = Checkout.JSON.readTree(body);
        exchange.getResponseHeaders()
                .set(
                        "Content-Type",
                        request.path("stream").asBoolean(false) ? "text/event-stream" : "application/json");
        exchange.sendResponseHeaders(200, 0);
        int turn = IntStream.rangeClosed(1, ScriptedModel.PARTS)
                .filter(part -> body.contains(ScriptedModel.pointerTo(part)))
                .max()
                .orElse(0);
        boolean asksForTitle = turn == 0 && request.path("tools").isEmpty();
        if (!asksForTitle) {
            turns.add(turn);
            disturbance.before(turn, exchange.getResponseBody());
        }
        exchanges.add("turn " + turn + ": "
                + end(request.path(request.has("input") ? "input" : "messages").toString()));
        HttpRequest forwarded = HttpRequest.newBuilder(
                        swarm.resolve(exchange.getRequestURI().getRawPath()))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
        try (InputStream answer = client.send(forwarded, HttpResponse.BodyHandlers.ofInputStream())
                .body()) {
            var copy = new ByteArrayOutputStream();
            var bytes = new byte[8192];
            for (int count = answer.read(bytes); count >= 0; count = answer.read(bytes)) {
                exchange.getResponseBody().write(bytes, 0, count);
                exchange.getResponseBody().flush();
                copy.write(bytes, 0, count);
            }
            exchanges.add(end(copy.toString(StandardCharsets.UTF_8)));
        }
    }

    private static String end(String text) {
        return text.substring(Math.max(0, text.length() - 400)).strip();
    }

    @Override
    public void close() {
        server.stop(0);
        client.shutdownNow();
        threads.shutdownNow();
    }
}
