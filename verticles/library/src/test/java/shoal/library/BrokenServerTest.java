package shoal.library;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static shoal.library.TestModels.assertFails;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpHandler;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.function.Executable;
import shoal.library.ShoalException.Reason;

/** What a healthy coordinator does not do on demand. {@code LibraryIT} asks a real one. */
@Timeout(120)
final class BrokenServerTest {
    private static final String PIECE = "data: {\"choices\": [{\"delta\": {\"content\": \"Hel\"}}]}\n\n";

    private HttpServer server;
    private String address;

    @BeforeEach
    void listen() throws IOException {
        server = HttpServer.create(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0), 0);
        server.createContext("/v1/models", whole(200, "{\"data\": []}"));
        server.start();
        address = "http://127.0.0.1:" + server.getAddress().getPort();
    }

    @AfterEach
    void stop() {
        server.stop(0);
    }

    private static HttpHandler whole(int status, String body) {
        return exchange -> {
            begin(exchange, status, body);
            exchange.close();
        };
    }

    private static void begin(HttpExchange exchange, int status, String body) throws IOException {
        exchange.getRequestBody().readAllBytes();
        exchange.sendResponseHeaders(status, 0);
        exchange.getResponseBody().write(body.getBytes(StandardCharsets.UTF_8));
        exchange.getResponseBody().flush();
    }

    @Test
    void aStreamThatBreaksOffIsNoAnswer() {
        server.createContext("/v1/chat", whole(200, PIECE));
        server.createContext(
                "/v1/completions",
                whole(200, "data: {\"error\": {\"message\": \"no node is left\", \"status\": 503}}\n\n"));
        try (Shoal swarm = Shoal.connect(address + "/v1/")) {
            assertFails(Reason.UNAVAILABLE, "ended before the answer", () -> swarm.chat("Hello"));
            assertFails(Reason.UNAVAILABLE, "no node is left", () -> swarm.complete("Once", Options.DEFAULT));
        }
    }

    @Test
    void anotherProgramOnThePortIsNoticed() {
        server.createContext("/page", whole(200, "<html>"));
        server.createContext("/proxy", whole(502, "<html>"));
        assertFails(Reason.UNAVAILABLE, "does not answer as a coordinator", () -> Shoal.connect(address + "/page"));
        assertFails(Reason.UNAVAILABLE, "status 502", () -> Shoal.connect(address + "/proxy"));
    }

    @Test
    void silenceEndsAtTheTimeout() {
        server.createContext("/mute", _ -> {});
        assertFails(
                Reason.UNAVAILABLE,
                "sent nothing for 0.05 s",
                () -> Shoal.remote(address + "/mute")
                        .timeout(Duration.ofMillis(50))
                        .connect());
    }

    @Test
    void closingEndsAReadThatWaits() {
        server.createContext("/v1/chat", exchange -> begin(exchange, 200, PIECE));
        Shoal swarm = Shoal.remote(address).timeout(Duration.ofDays(1)).connect();
        AnswerStream stream = swarm.stream("Hello");
        assertEquals("Hel", stream.iterator().next());
        swarm.close();
        assertFails(Reason.CLOSED, "closed", stream::answer);
    }

    /** A socket that is bound but does not listen refuses connections, and keeps other programs off its port. */
    @Test
    void aSwarmThatIsDownIsNamed() throws IOException {
        try (var bound = new Socket()) {
            bound.bind(new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), 0));
            assertFails(
                    Reason.UNAVAILABLE, "shoal up", () -> Shoal.connect("http://127.0.0.1:" + bound.getLocalPort()));
        }
    }

    @Test
    void wrongSettingsAreRefusedWithoutQuotingSecrets() {
        assertThrows(IllegalArgumentException.class, () -> Shoal.remote("localhost:8080"));
        for (Executable wrong : List.<Executable>of(
                () -> Shoal.remote(address).apiKey("secret\r\nHost: other"),
                () -> Shoal.remote("http://me:secret@127.0.0.1"))) {
            assertFalse(assertThrows(IllegalArgumentException.class, wrong)
                    .getMessage()
                    .contains("secret"));
        }
    }
}
