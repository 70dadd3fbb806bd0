package shoal.verticles.api.http;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import io.vertx.core.buffer.Buffer;
import io.vertx.core.http.HttpServerOptions;
import io.vertx.ext.web.Router;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
final class AnonymousConnectionLimiterTest {
    private final List<Socket> sockets = new ArrayList<>();
    private final Semaphore closed = new Semaphore(0);
    private final Vertx vertx = Vertx.vertx();
    private int port;
    private boolean speaksHttp2;

    private void serve(Duration patience) {
        var visitors = new AnonymousConnectionLimiter(vertx, patience);
        Router router = Router.router(vertx);
        router.route().handler(visitors::check);
        router.get("/key").handler(request -> {
            visitors.release(request.request().connection());
            request.end();
        });
        router.route("/key/*").handler(request -> {
            visitors.release(request.request().connection());
            request.response().closeHandler(_ -> closed.release());
            if (request.normalizedPath().endsWith("large")) {
                request.request().connection().closeHandler(_ -> closed.release());
                request.response().closeHandler(null).end(Buffer.buffer(new byte[32 << 20]));
            }
        });
        router.route("/slow").handler(request -> {
            visitors.release(request.request().connection());
            vertx.setTimer(10_000, _ -> request.end("late"));
        });
        router.post("/echo").handler(request -> request.request().body().onSuccess(request::end));
        router.get("/open").handler(request -> request.end());
        router.get("/large")
                .handler(request -> request.response()
                        .closeHandler(_ -> closed.release())
                        .setChunked(true)
                        .write(Buffer.buffer(new byte[32 << 20])));
        port = visitors.server(new HttpServerOptions(), speaksHttp2)
                .requestHandler(new RequestBurstPacer(vertx, router))
                .listen(0, "127.0.0.1")
                .await()
                .actualPort();
    }

    private Socket connect() throws IOException {
        sockets.add(new Socket("127.0.0.1", port));
        sockets.getLast().setSoTimeout(50_000);
        return sockets.getLast();
    }

    private static Socket get(Socket client, String path) throws IOException {
        client.getOutputStream()
                .write(("GET " + path + " HTTP/1.1\r\nHost: a\r\n\r\n").getBytes(StandardCharsets.US_ASCII));
        assertTrue(client.getInputStream().read(new byte[1024]) > 0);
        return client;
    }

    @AfterEach
    void close() throws IOException {
        for (Socket each : sockets) {
            each.close();
        }
        vertx.close().await();
    }

    @Test
    void aCrowdDisplacesItsOldestAndNobodyWithAKey() throws IOException {
        serve(Duration.ofHours(1));
        Socket known = get(connect(), "/key");
        Socket oldest = get(connect(), "/open");
        for (int i = 0; i < AnonymousConnectionLimiter.MAX_CONNECTIONS; i++) {
            get(connect(), "/open");
        }
        assertEquals(-1, oldest.getInputStream().read());
        get(known, "/key");
        get(connect(), "/key");
    }

    @Test
    void silenceAndAStalledDownloadEnd() throws Exception {
        serve(Duration.ofSeconds(5));
        Socket silent = connect();
        get(connect(), "/large");
        closed.acquire();
        assertEquals(-1, silent.getInputStream().read());
    }

    @Test
    void aClientMayOpenAllItsConnectionsBeforeItShowsItsKey() throws IOException {
        serve(Duration.ofHours(1));
        for (int i = 0; i < AnonymousConnectionLimiter.MAX_CONNECTIONS + 50; i++) {
            connect();
        }
        for (Socket each : sockets.reversed()) {
            get(each, "/key");
        }
    }

    @Test
    void aClientWithAKeyEndsIfItStopsReadingOrSendingButNotIfItRests() throws Exception {
        speaksHttp2 = true;
        serve(Duration.ofSeconds(3));
        Socket resting = get(connect(), "/key");
        get(connect(), "/key/large");
        connect()
                .getOutputStream()
                .write("POST /key/upload HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\nhalf"
                        .getBytes(StandardCharsets.US_ASCII));
        HttpClient http2 = HttpClient.newHttpClient();
        try {
            var unread = http2.send(to("/key/large").build(), HttpResponse.BodyHandlers.ofInputStream());
            assertEquals(HttpClient.Version.HTTP_2, unread.version());
            closed.acquire(3);
        } finally {
            http2.shutdownNow();
        }
        get(resting, "/key");
    }

    @Test
    void aClientThatOnlyWaitsStays() throws Exception {
        speaksHttp2 = true;
        serve(Duration.ofSeconds(3));
        var answers = new ArrayList<CompletableFuture<HttpResponse<String>>>();
        for (HttpClient.Version version : HttpClient.Version.values()) {
            for (HttpRequest request : List.of(to("/slow").build(), post("/slow", "{}"))) {
                HttpClient http = HttpClient.newBuilder().version(version).build();
                answers.add(http.sendAsync(request, HttpResponse.BodyHandlers.ofString())
                        .whenComplete((_, _) -> http.shutdown()));
            }
        }
        for (var answer : answers) {
            assertEquals("late", answer.get().body());
        }
    }

    @Test
    void aPacedBurstOnOneConnectionKeepsItsBodies() throws Exception {
        speaksHttp2 = true;
        serve(Duration.ofHours(1));
        try (HttpClient http = HttpClient.newHttpClient()) {
            http.send(to("/key").build(), HttpResponse.BodyHandlers.discarding());
            var answers = IntStream.range(0, 90)
                    .mapToObj(number -> http.sendAsync(
                            post("/echo", "x".repeat(100 * number)), HttpResponse.BodyHandlers.ofString()))
                    .toList();
            for (int number = 0; number < answers.size(); number++) {
                assertEquals(100 * number, answers.get(number).get().body().length());
            }
        }
    }

    private HttpRequest.Builder to(String path) {
        return HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + path));
    }

    private HttpRequest post(String path, String body) {
        return to(path).POST(HttpRequest.BodyPublishers.ofString(body)).build();
    }
}
