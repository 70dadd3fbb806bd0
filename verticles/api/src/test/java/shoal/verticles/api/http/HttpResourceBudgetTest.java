package shoal.verticles.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.handler.BodyHandler;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Semaphore;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Timeout(60)
final class HttpResourceBudgetTest {
    private final Vertx vertx = Vertx.vertx();
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Semaphore ended = new Semaphore(0);
    private int port;

    @BeforeEach
    void serve() {
        var budget = new HttpResourceBudget(100_000, open -> open <= 3);
        Router router = Router.router(vertx);
        router.post().handler(request -> budget.reserve(request, request.normalizedPath()));
        router.post().handler(BodyHandler.create(false));
        router.post().handler(HttpResourceBudget::settle).handler(request -> {
            request.addEndHandler(_ -> ended.release());
            JsonResponses.pad(request);
        });
        router.route().failureHandler(new FailureHandler(ErrorFormat.OPENAI, new ApiMetrics()));
        port = vertx.createHttpServer()
                .requestHandler(router)
                .listen(0, "127.0.0.1")
                .await()
                .actualPort();
    }

    @AfterEach
    void close() {
        http.shutdownNow();
        vertx.close().await();
    }

    private HttpResponse<InputStream> post(int status, String user, int bytes, boolean isChunked) throws Exception {
        var body = HttpRequest.BodyPublishers.ofByteArray(new byte[bytes]);
        HttpResponse<InputStream> reply = http.send(
                HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/" + user))
                        .POST(isChunked ? HttpRequest.BodyPublishers.fromPublisher(body) : body)
                        .build(),
                HttpResponse.BodyHandlers.ofInputStream());
        assertEquals(status, reply.statusCode());
        assertEquals(status == 429, reply.headers().firstValue("Retry-After").isPresent());
        return reply;
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void bodiesAndConnectionsAreBoundedUntilAClientLeaves(boolean isChunked) throws Exception {
        var first = post(200, "indexer", 70_000, isChunked);
        post(429, "indexer", 10_000, isChunked);
        post(200, "ann", 10_000, isChunked);
        post(429, "ben", 10_000, isChunked);
        post(200, "ben", 100, isChunked);
        assertTrue(new String(post(429, "ben", 0, false).body().readAllBytes(), StandardCharsets.UTF_8)
                .contains("ulimit"));

        first.body().close();
        ended.acquire();
        post(200, "ben", 70_000, isChunked);
    }
}
