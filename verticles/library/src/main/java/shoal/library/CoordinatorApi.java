package shoal.library;

import java.io.IOException;
import java.io.InputStream;
import java.net.ConnectException;
import java.net.URI;
import java.net.URISyntaxException;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.channels.UnresolvedAddressException;
import java.time.Duration;
import java.util.Objects;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.library.ShoalException.Reason;
import tools.jackson.core.JacksonException;
import tools.jackson.databind.JsonNode;

/** Sends requests to a coordinator's HTTP API, and turns its refusals into exceptions. */
final class CoordinatorApi implements AutoCloseable {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(10);
    private static final int MAX_ERROR_BYTES = 64 * 1024;

    private final URI address;
    private final @Nullable String apiKey;

    /** It follows no redirect, so the key goes to this address alone. */
    private final HttpClient http = HttpClient.newBuilder()
            .version(HttpClient.Version.HTTP_1_1)
            .connectTimeout(CONNECT_TIMEOUT)
            .build();

    CoordinatorApi(URI address, @Nullable String apiKey) {
        this.address = address;
        this.apiKey = apiKey;
    }

    /** Takes an address with or without the {@code /v1} that OpenAI's clients need. */
    static URI address(String text) {
        String wanted = "; give one such as http://192.168.1.10:8080";
        if (text.contains("@")) {
            throw new IllegalArgumentException("an address cannot hold a login; set the key with apiKey");
        }
        try {
            var uri = new URI(text.strip().replaceFirst("(/v1)?/*$", ""));
            if (!String.valueOf(uri.getScheme()).matches("(?i)https?")
                    || uri.getHost() == null
                    || uri.getPort() > 0xFFFF
                    || uri.getQuery() != null
                    || uri.getFragment() != null) {
                throw new IllegalArgumentException("'" + text + "' is no address of a coordinator" + wanted);
            }
            return uri;
        } catch (URISyntaxException broken) {
            throw new IllegalArgumentException("'" + text + "' is no address of a coordinator" + wanted, broken);
        }
    }

    /** Returns the body of a successful answer, which the caller closes. @param body null for a GET */
    InputStream send(String path, @Nullable Object body) throws IOException, InterruptedException {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(address + path));
        if (apiKey != null) {
            request.header("Authorization", "Bearer " + apiKey);
        }
        if (body != null) {
            request.header("Content-Type", "application/json")
                    .POST(HttpRequest.BodyPublishers.ofByteArray(Json.PLAIN.writeValueAsBytes(body)));
        }
        HttpResponse<InputStream> response = http.send(request.build(), HttpResponse.BodyHandlers.ofInputStream());
        if (response.statusCode() == 200) {
            return response.body();
        }
        try (InputStream refusal = response.body()) {
            throw refusal(
                    response.statusCode(),
                    Json.PLAIN.readTree(refusal.readNBytes(MAX_ERROR_BYTES)).path("error"));
        } catch (JacksonException noJson) {
            throw refusal(response.statusCode(), Json.PLAIN.missingNode());
        }
    }

    /** Reads a whole answer or an event. Either may hold an error, because the status is sent before the work is done. */
    JsonNode read(String json) {
        JsonNode read = Json.PLAIN.readTree(json);
        if (read.has("error")) {
            throw refusal(read.at("/error/status").asInt(500), read.path("error"));
        }
        return read;
    }

    private ShoalException refusal(int status, JsonNode error) {
        if (status == 401) {
            return new ShoalException(
                    Reason.UNAUTHORIZED,
                    this + (apiKey == null ? " needs an API key" : " refuses this API key")
                            + "; give the content of its api.keyFile to Shoal.remote(address).apiKey(key)");
        }
        String message = error.path("message").asString("");
        String code = error.path("code").asString("");
        Reason reason = switch (status) {
            case 400, 413 -> code.equals("context_length_exceeded") ? Reason.CONTEXT_FULL : Reason.INVALID_REQUEST;
            case 403 -> Reason.UNAUTHORIZED;
            case 404 -> code.equals("model_not_found") ? Reason.NO_MODEL : Reason.UNAVAILABLE;
            case 429, 502, 503, 504 -> Reason.UNAVAILABLE;
            default -> Reason.FAILED;
        };
        return new ShoalException(
                reason,
                message.isEmpty()
                        ? address + " answers with the HTTP status " + status
                                + "; check that a coordinator listens there"
                        : this + ": " + message);
    }

    ShoalException unreachable(IOException failure) {
        if (failure instanceof ConnectException) {
            boolean unknown = Stream.<Throwable>iterate(failure, Objects::nonNull, Throwable::getCause)
                    .anyMatch(UnresolvedAddressException.class::isInstance);
            return new ShoalException(
                    Reason.UNAVAILABLE,
                    unknown
                            ? "the host of " + address + " is unknown; check its name"
                            : "nothing answers at " + address + "; start a swarm with 'shoal up MODEL'. Other machines"
                                    + " reach it only if its api.host is set",
                    failure);
        }
        return new ShoalException(
                Reason.UNAVAILABLE,
                "the connection to " + this + " has failed (" + failure + "); check that it runs, and ask again",
                failure);
    }

    ShoalException notUnderstood(@Nullable Throwable cause) {
        return new ShoalException(
                Reason.UNAVAILABLE,
                address + " does not answer as a coordinator does; check the address and its port",
                cause);
    }

    @Override
    public String toString() {
        return "the swarm at " + address;
    }

    @Override
    public void close() {
        http.shutdownNow();
    }
}
