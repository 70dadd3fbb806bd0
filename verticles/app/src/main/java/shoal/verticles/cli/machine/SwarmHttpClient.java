package shoal.verticles.cli.machine;

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.net.ConnectException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.verticles.config.TextFile;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.order.Order;
import shoal.verticles.order.Reply;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.node.ObjectNode;

/**
 * An HTTP client of a swarm.
 *
 * @param keyFile has the key that api.keyFile asks for, or is null
 */
public record SwarmHttpClient(URI base, @Nullable Path keyFile) {
    private static final Duration TIMEOUT = Duration.ofSeconds(100);

    /** @param at null or empty for the machine that runs here, whose key is then taken too */
    public static Optional<SwarmHttpClient> find(@Nullable String at, @Nullable Path keyFile, SwarmStoreOption store)
            throws IOException {
        if (at != null && !at.isEmpty()) {
            return Optional.of(new SwarmHttpClient(parse(at), keyFile));
        }
        if (!(store.findIfAny().orElse(null) instanceof MachineStore machine) || !machine.isRunning()) {
            return Optional.empty();
        }
        return Optional.of(of(machine, keyFile));
    }

    static SwarmHttpClient of(MachineStore machine, @Nullable Path keyFile) throws IOException {
        Reply.Page told = machine.give(new Order.Page());
        if (!(told.page() instanceof String page)) {
            throw new IOException("this machine may not ask \"" + machine.swarmName() + "\". Run this on "
                    + machine.book().roster().owner().name() + ".");
        }
        return new SwarmHttpClient(
                parse(page), keyFile == null && told.keyFile() instanceof String named ? Path.of(named) : keyFile);
    }

    public static URI parse(String at) throws IOException {
        try {
            URI uri = URI.create(at.contains("://") ? at : "http://" + at);
            if (uri.getHost() != null
                    && (uri.getScheme().equals("http") || uri.getScheme().equals("https"))) {
                return uri.resolve("/");
            }
        } catch (IllegalArgumentException noAddress) {
            // The error is reported below.
        }
        throw new IOException("--at is '" + at + "', which is no address such as http://127.0.0.1:8080.");
    }

    /**
     * @param path below /v1/shoal/
     * @throws IOException with the swarm's own words if it refuses
     */
    public JsonNode get(String path) throws IOException, InterruptedException {
        return send("/v1/shoal/" + path, HttpRequest.newBuilder().GET().timeout(TIMEOUT), SwarmHttpClient::whole);
    }

    /** As {@link #get}, or with a body as {@link #post}, for a route that answers only the machine's own user. */
    JsonNode asOwnUser(LocalSecret secret, String path, @Nullable ObjectNode body)
            throws IOException, InterruptedException {
        HttpRequest.Builder request = body == null ? HttpRequest.newBuilder() : posting(body);
        return send(
                "/v1/shoal/" + path,
                request.header(LocalProof.HEADER, LocalProof.value(secret)).timeout(TIMEOUT),
                SwarmHttpClient::whole);
    }

    /** As {@link #get}. */
    public JsonNode post(String path, ObjectNode body) throws IOException, InterruptedException {
        return send("/v1/shoal/" + path, posting(body).timeout(TIMEOUT), SwarmHttpClient::whole);
    }

    /**
     * Asks one of OpenAI's routes for a stream, and hands over each chunk. An interrupt of this thread withdraws the request.
     *
     * @throws IOException with the swarm's own words if it refuses, or the answer breaks off
     */
    public void stream(String route, ObjectNode body, Consumer<JsonNode> chunks)
            throws IOException, InterruptedException {
        stream(route, body, chunks, _ -> {});
    }

    /** @param awaited gets the stream's comments on what it waits for */
    public void stream(String route, ObjectNode body, Consumer<JsonNode> chunks, Consumer<String> awaited)
            throws IOException, InterruptedException {
        send(route, posting(body.put("stream", true)), answer -> {
            var lines = new BufferedReader(new InputStreamReader(answer, StandardCharsets.UTF_8));
            for (String line = next(lines); !line.equals("data: [DONE]"); line = next(lines)) {
                if (line.startsWith("data: {")) {
                    JsonNode chunk = JsonMapper.shared().readTree(line.substring("data: ".length()));
                    if (chunk.has("error")) {
                        throw refusal(chunk, 200);
                    }
                    chunks.accept(chunk);
                } else if (line.startsWith(": ") && !line.equals(": keep-alive")) {
                    awaited.accept(line.substring(": ".length()));
                }
            }
            return true;
        });
    }

    /** Calls one of Ollama's routes, and hands over each line of its answer. */
    void call(String method, String route, ObjectNode body, Map<String, String> headers, Consumer<JsonNode> lines)
            throws IOException, InterruptedException {
        HttpRequest.Builder request =
                posting(body).method(method, HttpRequest.BodyPublishers.ofString(body.toString()));
        headers.forEach(request::header);
        send(route, request, answer -> {
            var text = new BufferedReader(new InputStreamReader(answer, StandardCharsets.UTF_8));
            for (String line = nextOrNull(text); line != null; line = nextOrNull(text)) {
                JsonNode json = JsonMapper.shared().readTree(line);
                if (json.has("error")) {
                    throw refusal(json, 200);
                }
                if (json.isObject()) {
                    lines.accept(json);
                }
            }
            return true;
        });
    }

    private String next(BufferedReader lines) throws IOException {
        if (nextOrNull(lines) instanceof String line) {
            return line;
        }
        throw brokenOff(null);
    }

    private @Nullable String nextOrNull(BufferedReader lines) throws IOException {
        try {
            return lines.readLine();
        } catch (IOException lost) {
            throw brokenOff(lost);
        }
    }

    private IOException brokenOff(@Nullable IOException cause) {
        return new IOException(
                "the answer broke off, because " + base + " has ended or cannot be reached any more.", cause);
    }

    private interface Reader<T> {
        T read(InputStream body) throws IOException;
    }

    private static JsonNode whole(InputStream body) {
        return JsonMapper.shared().readTree(body);
    }

    private static HttpRequest.Builder posting(ObjectNode body) {
        return HttpRequest.newBuilder()
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body.toString()));
    }

    private IOException refusal(JsonNode body, int status) {
        if (body.at("/error/code").asString("").equals("unknown_url")) {
            return new IOException("the Shoal that runs at " + base
                    + " is older than this command. Upgrade it, and run shoal restart there.");
        }
        JsonNode error = body.path("error");
        String message = error.isString()
                ? error.asString()
                : (error.has("wait") ? "" : base + " says: ")
                        + error.path("message").asString("HTTP status " + status);
        return error.path("status").asInt(status) >= 500
                ? new SwarmFailure(message, error.at("/wait/alternative").asString(""))
                : new IOException(message);
    }

    /** The swarm has failed, and nothing is wrong with the request. */
    public static final class SwarmFailure extends IOException {
        private static final long serialVersionUID = 1L;

        /** A model that would answer; may be empty. */
        public final String alternative;

        SwarmFailure(String message, String alternative) {
            super(message);
            this.alternative = alternative;
        }
    }

    private <T> T send(String route, HttpRequest.Builder request, Reader<T> reader)
            throws IOException, InterruptedException {
        if (keyFile != null) {
            request.header("Authorization", "Bearer " + TextFile.read(keyFile).strip());
        }
        HttpClient http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
        try {
            HttpResponse<InputStream> answer =
                    http.send(request.uri(base.resolve(route)).build(), HttpResponse.BodyHandlers.ofInputStream());
            if (answer.statusCode() != 200) {
                throw refusal(whole(answer.body()), answer.statusCode());
            }
            return reader.read(answer.body());
        } catch (ConnectException refused) {
            throw new IOException("no coordinator answers at " + base
                    + ". Is a coordinator running there? Its first lines say where it answers programs.");
        } catch (HttpTimeoutException late) {
            throw new IOException(base + " did not answer within " + TIMEOUT.toSeconds() + " s.");
        } catch (JacksonException noJson) {
            throw new IOException(base + " answers, but is no coordinator: what it says is no JSON.");
        } finally {
            http.shutdownNow();
        }
    }
}
