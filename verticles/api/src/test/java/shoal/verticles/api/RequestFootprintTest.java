package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.params.provider.Arguments.arguments;
import static shoal.verticles.api.ScriptedCoordinator.json;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import java.util.zip.ZipEntry;
import java.util.zip.ZipOutputStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.verticles.api.ScriptedCoordinator.Held;
import shoal.verticles.api.http.HttpResourceBudget;
import shoal.verticles.bus.BusAddresses;

/** Small bodies that unpack to much, at the real HTTP server. One server reads the file once, however many tests send it. */
@Timeout(120)
final class RequestFootprintTest {
    /** The file's text has just under a MiB, and one user has room for 12. */
    private static final int CAPACITY = 16 << 20;

    /** So many of one user's jobs are under way at a time. */
    private static final int WINDOW = 128;

    private static final String CHAT = "/v1/chat/completions";
    private static final String KEPT = "/v1/shoal/streams/kept-";
    private static final AtomicInteger KEPT_IDS = new AtomicInteger();

    private static ScriptedCoordinator server;
    private static String file;
    private static String stored;

    @BeforeAll
    static void start() throws IOException {
        server = new ScriptedCoordinator(null, null, new HttpResourceBudget(CAPACITY, _ -> true));
        var bytes = new ByteArrayOutputStream();
        try (var zip = new ZipOutputStream(bytes)) {
            zip.putNextEntry(new ZipEntry("word/document.xml"));
            zip.write(("<w:document xmlns:w='http://schemas.openxmlformats.org/wordprocessingml/2006/main'><w:body>"
                            + ("<w:p><w:r><w:t>" + "ä".repeat(500) + "</w:t></w:r></w:p>").repeat(1000)
                            + "</w:body></w:document>")
                    .getBytes(StandardCharsets.UTF_8));
        }
        file = Base64.getEncoder().encodeToString(bytes.toByteArray());
        stored = server.post("/v1/responses", json(files("/v1/responses", 1)))
                .json()
                .required("id")
                .asString();
    }

    @AfterEach
    void resume() {
        server.resume();
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    private static String times(int count, String value) {
        return "[" + String.join(",", Collections.nCopies(count, value)) + "]";
    }

    private static String files(String route, int count) {
        String part = route.startsWith("/v1/messages")
                ? "{'type':'document','source':{'type':'base64','data':'" + file + "'}}"
                : "{'type':'file','file':{'file_data':'" + file + "'}}";
        return "{'" + (route.equals("/v1/responses") ? "input" : "messages") + "':[{'role':'user','content':"
                + times(count, part) + "}]}";
    }

    private static String withTools(int count) {
        String parameters = IntStream.range(0, 26)
                .mapToObj(number -> "'p" + number + "':{'type':'string','description':'some words'}")
                .collect(Collectors.joining(",", "{'type':'object','properties':{", "}}"));
        return IntStream.range(0, count)
                .mapToObj(number ->
                        "{'type':'function','function':{'name':'f" + number + "','parameters':" + parameters + "}}")
                .collect(Collectors.joining(",", "{'messages':[{'role':'user','content':'a'}],'tools':[", "]}"));
    }

    private static CompletableFuture<HttpResponse<String>> send(String route, String body) {
        return server.send(route.equals(KEPT) ? KEPT + "%032x".formatted(KEPT_IDS.incrementAndGet()) : route, body);
    }

    /** A kept answer has sent its status before it is refused. */
    private static void assertRefused(int status, String cause, String route, String body) {
        HttpResponse<String> reply = send(route, body).join();
        assertEquals(route.equals(KEPT) ? 200 : status, reply.statusCode(), reply::body);
        assertTrue(reply.body().contains(cause), reply::body);
    }

    /** Each takes more than half of a user's room. */
    static Stream<Arguments> growing() {
        String text = "'" + "a".repeat(120_000) + "'";
        return Stream.concat(
                Stream.of(CHAT, "/v1/responses", "/v1/messages", KEPT)
                        .map(route -> arguments(route, "its documents", files(route, 7))),
                Stream.of(
                        arguments(CHAT, "its choices", files(CHAT, 1).replaceFirst("\\{", "{'n':7,")),
                        arguments("/v1/completions", "its choices", "{'n':64,'prompt':" + text + "}"),
                        arguments(
                                "/v1/completions",
                                "its choices",
                                "{'prompt':" + times(64, "'a'") + ",'suffix':" + text + "}"),
                        arguments(CHAT, "small values", withTools(1000)),
                        arguments("/v1/embeddings", "its vectors", "{'input':" + times(2000, "'a'") + "}"),
                        arguments("/api/embed", "its vectors", "{'input':" + times(2000, "'a'") + "}"),
                        arguments(
                                "/v1/completions",
                                "small values",
                                "{'prompt':'a','unknown':" + times(175_000, "{}") + "}")));
    }

    @ParameterizedTest(name = "{0} {1}")
    @MethodSource("growing")
    void aSecondOneFindsNoRoomUntilTheFirstIsOverAndAGreetingDoes(String route, String cause, String body)
            throws InterruptedException {
        BlockingQueue<Held> jobs = server.hold();
        var first = send(route, body);
        Held job = jobs.take();
        server.resume();
        assertRefused(429, cause + ". Ask again later", route, body);
        assertEquals(200, send("/v1/completions", "{'prompt':'Hello'}").join().statusCode());

        job.compute().run();
        jobs.forEach(other -> other.compute().run());
        assertTrue(first.join().statusCode() == 200 && !first.join().body().contains("\"error\":{"));
        HttpResponse<String> again = send(route, body).join();
        assertTrue(again.statusCode() == 200 && !again.body().contains("\"error\":{"), again::body);
    }

    @Test
    void aRequestHasEightMebibytesOfTextWithItsDocuments() {
        for (String route : List.of(CHAT, "/v1/responses", "/v1/messages", "/v1/messages/count_tokens", KEPT)) {
            assertRefused(413, "more than 8 MiB of text with its documents", route, files(route, 9));
        }
        assertEquals(200, send(CHAT, files(CHAT, 8)).join().statusCode());
    }

    @Test
    void whatCouldNeverFitIsTooLarge() {
        assertRefused(413, "Split it into several", CHAT, files(CHAT, 1).replaceFirst("\\{", "{'n':20,"));
    }

    @Test
    void anEarlierResponseCountsAsItsText() throws InterruptedException {
        String continued = "{'input':'q','store':false,'previous_response_id':'" + stored + "'";
        assertRefused(
                413,
                "the earlier responses",
                "/v1/responses",
                continued + ",'instructions':'" + "a".repeat(7_500_000) + "'}");
        whileFull(() -> assertRefused(429, "the earlier responses", "/v1/responses", continued + "}"));
        assertEquals(200, send("/v1/responses", continued + "}").join().statusCode());
    }

    @Test
    void routesWithoutAPromptCountToo() throws InterruptedException {
        whileFull(() -> {
            assertRefused(429, "the text of the file", "/v1/shoal/documents", "{'data':'" + file + "'}");
            assertRefused(
                    429,
                    "a query for each",
                    "/v1/rerank",
                    "{'query':'" + "a".repeat(1500) + "','documents':" + times(100, "'a'") + "}");
        });
    }

    /** Leaves the user about half a MiB. */
    private static void whileFull(Runnable asks) throws InterruptedException {
        BlockingQueue<Held> jobs = server.hold();
        var large = send(CHAT, files(CHAT, 1).replaceFirst("\\{", "{'n':12,"));
        Held job = jobs.take();
        server.resume();
        try {
            asks.run();
        } finally {
            job.compute().run();
            jobs.forEach(other -> other.compute().run());
            large.join();
        }
    }

    static Stream<Arguments> ordinary() {
        String text = "a".repeat(20_000);
        String plain = Base64.getEncoder().encodeToString(text.getBytes(StandardCharsets.UTF_8));
        return Stream.of(
                arguments("/v1/embeddings", "{'input':" + times(64, "'" + "a".repeat(500) + "'") + "}"),
                arguments(
                        "/v1/rerank",
                        "{'query':'" + "a".repeat(500) + "','documents':" + times(200, "'" + "a".repeat(100) + "'")
                                + "}"),
                arguments("/v1/completions", "{'n':3,'prompt':'" + text.repeat(4) + "'}"),
                arguments(
                        CHAT,
                        "{'messages':[{'role':'user','content':[{'type':'file','file':{'file_data':'" + plain
                                + "'}}]}]}"));
    }

    /** As while a model loads, no request of the crowd has begun when the queue is full. */
    @ParameterizedTest(name = "{0}")
    @MethodSource("ordinary")
    void aFullQueueServesAllThatItHasAdmitted(String route, String body) throws InterruptedException {
        BlockingQueue<Held> jobs = server.hold();
        var admitted = new ArrayList<CompletableFuture<HttpResponse<String>>>();
        var running = new ArrayList<Held>();
        while (running.size() < WINDOW) {
            admitted.add(send("/v1/completions", "{'prompt':'a'}"));
            running.add(jobs.take());
        }
        do {
            admitted.add(send(route, body));
            while (!admitted.getLast().isDone() && server.queued() < admitted.size() - WINDOW) {}
        } while (!admitted.getLast().isDone());
        HttpResponse<String> refused = admitted.removeLast().join();

        server.resume();
        running.forEach(job -> job.compute().run());
        CompletableFuture.allOf(admitted.toArray(CompletableFuture<?>[]::new)).join();
        assertEquals(429, refused.statusCode(), refused::body);
        assertTrue(admitted.size() > WINDOW + 20);
        for (var reply : admitted) {
            assertTrue(
                    reply.join().statusCode() == 200 && !reply.join().body().contains("\"error\":{"),
                    reply.join()::body);
        }
    }

    @ParameterizedTest
    @ValueSource(strings = {"/v1/completions", KEPT})
    void anAnswerThatOutlivesItsClientStillCounts(String route) throws Exception {
        String body = "{'stream':true,'stream_options':{'resumable':true},'prompt':'" + "a".repeat(7_000_000) + "'}";
        BlockingQueue<Held> jobs = server.hold();
        Held job;
        try (Socket socket = post(route.equals(KEPT) ? KEPT + "f".repeat(32) : route, body)) {
            job = jobs.take();
            socket.getInputStream().read();
            socket.shutdownOutput();
            socket.getInputStream().readAllBytes(); // The server closes its side when it has seen the client leave.
        }
        server.resume();
        String second = "{'prompt':'" + "a".repeat(6_000_000) + "'}";
        int whileItRuns = send("/v1/completions", second).join().statusCode();
        job.compute().run();
        assertEquals(429, whileItRuns);
        assertAdmittedSoon("/v1/completions", second);
    }

    /** A job's end frees its bytes on the event loop, which may read the next request's head first. */
    private void assertAdmittedSoon(String route, String body) {
        int status = 429;
        for (int attempt = 0; attempt < 20 && status == 429; attempt++) {
            status = send(route, body).join().statusCode();
        }
        assertEquals(200, status);
    }

    private static Socket post(String route, String body) throws IOException {
        var socket = new Socket("127.0.0.1", URI.create(server.url()).getPort());
        socket.getOutputStream()
                .write(("POST " + route + " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
                                + "Content-Length: " + body.length() + "\r\n\r\n" + json(body))
                        .getBytes(StandardCharsets.UTF_8));
        return socket;
    }

    @Test
    void aRequestCountsWhileTheCoordinatorHoldsItThoughItsClientHasLeft() throws Exception {
        String body = "{'input':" + times(2000, "'a'") + "}";
        var cancelled = new CompletableFuture<>();
        server.bus().listen(BusAddresses.CANCEL_GENERATION, cancelled::complete);
        BlockingQueue<Held> jobs = server.hold();
        Held job;
        try (var _ = post("/v1/embeddings", body)) {
            job = jobs.take();
        }
        server.resume();
        cancelled.join();
        assertRefused(429, "its vectors", "/v1/embeddings", body);
        job.compute().run();
        assertAdmittedSoon("/v1/embeddings", body);
    }
}
