package shoal.verticles.fileserver;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.metainfo.Metainfo;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.config.Profile;
import shoal.verticles.store.ModelFileStore;

class FileServerTest {
    private static final int SIZE = 200_001;

    @TempDir
    Path directory;

    private final Vertx vertx = Vertx.vertx();
    private final HttpClient client = HttpClient.newHttpClient();
    private final byte[] bytes = new byte[SIZE];
    private ModelFileStore store;
    private Metainfo file;
    private Path path;
    private FileServerVerticle server;

    @BeforeEach
    void start() throws IOException {
        new Random(5).nextBytes(bytes);
        store = ModelFileStore.open(directory.resolve("store"), BlockHasher.plain());
        path = Files.write(directory.resolve("a b+c.gguf"), bytes);
        file = store.adoption().adopt(path).metainfo();
        server = new FileServerVerticle(
                store,
                CommandBus.install(vertx),
                new Profile.Upload(0, 0, "127.0.0.1", 0, List.of("http://localhost:8000/")),
                "127.0.0.1",
                0);
        vertx.deployVerticle(server)
                .toCompletionStage()
                .toCompletableFuture()
                .orTimeout(20, TimeUnit.SECONDS)
                .join();
    }

    @AfterEach
    void stop() throws IOException {
        client.close();
        vertx.close()
                .toCompletionStage()
                .toCompletableFuture()
                .orTimeout(20, TimeUnit.SECONDS)
                .join();
        store.close();
    }

    private HttpResponse<byte[]> ask(String method, String what, String... headers)
            throws IOException, InterruptedException {
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + server.port() + what))
                .method(method, HttpRequest.BodyPublishers.noBody());
        if (headers.length > 0) {
            request.headers(headers);
        }
        return client.send(request.build(), HttpResponse.BodyHandlers.ofByteArray());
    }

    @ParameterizedTest
    @CsvSource({
        "GET, http://localhost:8000, 200, http://localhost:8000",
        "OPTIONS, http://localhost:8000, 204, http://localhost:8000",
        "GET, http://other.example, 200,",
        "OPTIONS, http://other.example, 405,"
    })
    void onlyPagesOfTheNamedOriginsMayRead(String method, String origin, int status, String allowed) throws Exception {
        HttpResponse<byte[]> answer = ask(method, "/files/" + file.infoHash(), "Origin", origin);
        assertEquals(status, answer.statusCode());
        assertEquals(
                allowed,
                answer.headers().firstValue("Access-Control-Allow-Origin").orElse(null));
    }

    /** RFC 9110, sections 14.1.2 and 14.2, with its examples of first, middle, last and suffix bytes. */
    @ParameterizedTest
    @CsvSource({
        "bytes=0-0, 0, 0",
        "bytes=0-499, 0, 499",
        "bytes=500-999, 500, 999",
        "bytes=-1, 200000, 200000",
        "bytes=-500, 199501, 200000",
        "bytes=-999999, 0, 200000",
        "bytes=199501-, 199501, 200000",
        "bytes=65536-999999, 65536, 200000",
    })
    void givesTheRangeThatIsAskedFor(String range, int first, int last) throws Exception {
        HttpResponse<byte[]> answer = ask("GET", "/files/a%20b%2Bc.gguf", "Range", range);
        assertEquals(206, answer.statusCode());
        assertEquals(
                "bytes " + first + "-" + last + "/" + SIZE,
                answer.headers().firstValue("Content-Range").orElse(""));
        assertArrayEquals(Arrays.copyOfRange(bytes, first, last + 1), answer.body());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = ';',
            value = {
                "bytes=200001-;416",
                "bytes=-0;416",
                "bytes=5-4;200",
                "bytes=0-1,3-4;200",
                "lines=1-2;200",
                "bytes=-;200",
                "bytes=a-b;200"
            })
    void refusesOrPassesOverOtherRanges(String range, int status) throws Exception {
        HttpResponse<byte[]> answer = ask("GET", "/files/" + file.infoHash().toHex(), "Range", range);
        assertEquals(status, answer.statusCode());
        if (status == 200) {
            assertArrayEquals(bytes, answer.body());
        } else {
            assertEquals(
                    "bytes */" + SIZE,
                    answer.headers().firstValue("Content-Range").orElse(""));
        }
    }

    @Test
    void saysWhatThereIsAndNothingElse() throws Exception {
        assertTrue(new String(ask("GET", "/files/").body()).contains("\"" + file.infoHash() + "\""));
        assertArrayEquals(
                file.toTorrent(), ask("GET", "/files/a%20b%2Bc.gguf.torrent").body());
        HttpResponse<byte[]> head = ask("HEAD", "/files/" + file.piecesRoot());
        assertEquals(200, head.statusCode());
        assertEquals(0, head.body().length);
        String tag = head.headers().firstValue("ETag").orElse("");
        assertEquals(
                206,
                ask("GET", "/files/" + file.piecesRoot(), "Range", "bytes=0-1", "If-Range", tag)
                        .statusCode());
        assertEquals(
                200,
                ask("GET", "/files/" + file.piecesRoot(), "Range", "bytes=0-1", "If-Range", "\"x\"")
                        .statusCode());
        for (String other : new String[] {"/files/..%2Fstore%2F.lock", "/files/b.gguf", "/etc/passwd", "/files/%zz"}) {
            int status = ask404(other);
            assertTrue(status == 404 || status == 400, other + " is answered " + status);
        }
        assertEquals(405, ask("POST", "/files/").statusCode());
    }

    private int ask404(String what) throws Exception {
        try (var socket = new java.net.Socket("127.0.0.1", server.port())) {
            socket.getOutputStream()
                    .write(("GET " + what + " HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n").getBytes());
            String line = new String(socket.getInputStream().readNBytes(12));
            return Integer.parseInt(line.substring(9));
        }
    }

    @Test
    void servesNothingThatHasChangedSinceItWasVerified() throws Exception {
        assertEquals(200, ask("GET", "/files/" + file.infoHash()).statusCode());
        bytes[7] ^= 1;
        Files.write(path, bytes);
        Files.setLastModifiedTime(path, java.nio.file.attribute.FileTime.fromMillis(1_000_000));
        assertFalse(ask("GET", "/files/" + file.infoHash()).statusCode() == 200);
        assertEquals(404, ask("GET", "/files/" + file.infoHash()).statusCode());
    }

    /** RFC 9110, sections 9.3.2, 13.1 and 13.2.2. */
    @Test
    void evaluatesPreconditionsAndAnswersHeadAsGet() throws Exception {
        String model = "/files/" + file.infoHash();
        for (String what : List.of(model, model + ".torrent", "/files/")) {
            HttpResponse<byte[]> whole = ask("GET", what);
            assertEquals(
                    whole.headers(), ask("HEAD", what, "Range", "bytes=0-1").headers(), what);
            String tag = whole.headers().firstValue("ETag").orElseThrow();
            for (String method : List.of("GET", "HEAD")) {
                assertEquals(
                        200,
                        ask(method, what, "If-Match", "\"a,b\", " + tag, "If-None-Match", "\"x\"")
                                .statusCode());
                assertEquals(
                        304,
                        ask(method, what, "If-Match", "*", "If-None-Match", "*").statusCode());
                assertEquals(
                        412,
                        ask(method, what, "If-Match", "W/" + tag, "If-None-Match", tag)
                                .statusCode());
                HttpResponse<byte[]> same = ask(
                        method, what, "If-None-Match", "\"x\"", "If-None-Match", "W/" + tag, "Range", "bytes=999999-");
                assertEquals(304, same.statusCode());
                assertEquals(List.of(tag), same.headers().allValues("ETag"));
                assertEquals(List.of(), same.headers().allValues("Content-Length"));
            }
            assertEquals(
                    200,
                    ask("GET", what, "Range", "bytes=0-1", "If-Range", "W/" + tag)
                            .statusCode());
        }
        assertEquals(404, ask("GET", "/files/none", "If-Match", "*").statusCode());
    }

    @Test
    void choosesNoneOfTwoFilesWithOneName() throws Exception {
        Path folder = Files.createDirectory(directory.resolve("other"));
        Metainfo other = store.adoption()
                .adopt(Files.write(folder.resolve(file.name()), new byte[] {7}))
                .metainfo();
        HttpResponse<byte[]> answer = ask("GET", "/files/a%20b%2Bc.gguf");
        assertEquals(409, answer.statusCode());
        assertTrue(new String(answer.body(), StandardCharsets.UTF_8).contains("/files/" + other.infoHash()));
        assertArrayEquals(
                new byte[] {7}, ask("GET", "/files/" + other.infoHash()).body());
    }
}
