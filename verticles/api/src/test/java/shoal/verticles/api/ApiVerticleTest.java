package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.ext.web.Router;
import io.vertx.ext.web.RoutingContext;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.Socket;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Endpoint;
import shoal.codec.text.grammar.JsonSchemaGrammar;
import shoal.codec.text.reply.ReplyEvent;
import shoal.codec.wire.ChosenToken;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Provenance;
import shoal.codec.wire.Role;
import shoal.codec.wire.SamplingState;
import shoal.codec.wire.StopReason;
import shoal.core.models.ModelFacts;
import shoal.core.serving.ResumePoints;
import shoal.verticles.api.http.AnonymousConnectionLimiter;
import shoal.verticles.api.http.ApiKeyAuthenticator;
import shoal.verticles.api.http.ApiMetrics;
import shoal.verticles.api.http.ErrorFormat;
import shoal.verticles.api.http.FailureHandler;
import shoal.verticles.api.http.OriginPolicy;
import shoal.verticles.api.http.RoutePermissions;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.quic.QuicEndpoint;
import tools.jackson.databind.json.JsonMapper;

/** The HTTP server before a scripted coordinator, which stays silent or breaks off when a test says so. */
@Timeout(120)
final class ApiVerticleTest {
    private static final long BOUND_SECONDS = 60;

    private final Vertx vertx = Vertx.vertx();
    private final HttpClient http = HttpClient.newHttpClient();
    private QuicEndpoint endpoint;
    private ApiVerticle api;
    private String url;
    private final CommandBus bus = CommandBus.install(vertx);
    private final CompletableFuture<BusAddresses.Topic<JobMessage.GenerationEvent>> started = new CompletableFuture<>();

    @BeforeEach
    void open() {
        Profile profile = new ProfileReader().set("api.port=0").read();
        endpoint = await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(
                        new Endpoint("127.0.0.1", 0),
                        List.of(),
                        Role.COORDINATOR,
                        profile.cluster().name(),
                        null,
                        "test",
                        Protocol.CURRENT)));
        var facts = new ModelFacts("", 1, "llama", "F16", 1, 1, 512, "", List.of("completion"));
        FixedClusterState.answer(
                bus,
                endpoint.nodeId(),
                new StatusMessage.SwarmState(
                        "m",
                        facts,
                        true,
                        true,
                        "",
                        0,
                        List.of(),
                        false,
                        ProofMessage.AuditState.NONE,
                        List.of(),
                        true,
                        List.of(),
                        Map.of()));
        bus.answerLocally(BusAddresses.START_GENERATION, start -> {
            started.complete(BusAddresses.generation(start.id()));
            return Future.succeededFuture(new JobMessage.GenerationAccepted(
                    "m", new JobMessage.Tokenized(List.of(1), _ -> new byte[0]), List.of()));
        });
        api = new ApiVerticle(Environment.ofProcess(), endpoint, bus, profile, null, Duration.ofMillis(5));
        await(vertx.deployVerticle(api));
        url = api.baseUrl() + "/completions";
    }

    @AfterEach
    void close() {
        http.shutdownNow();
        await(endpoint.close().otherwiseEmpty());
        await(vertx.close());
    }

    private CompletableFuture<HttpResponse<String>> ask(HttpRequest.BodyPublisher body) {
        return http.sendAsync(
                HttpRequest.newBuilder(URI.create(url))
                        .header("Content-Type", "application/json")
                        .POST(body)
                        .build(),
                HttpResponse.BodyHandlers.ofString());
    }

    /** This one is refused as too large, but only once much of its grammar is made. */
    @Test
    void schemasBecomeGrammarsOffTheEventLoop() throws Exception {
        String again = IntStream.range(0, 500)
                .mapToObj(_ -> "{\"$ref\":\"#/$defs/a\",\"type\":\"object\"}")
                .collect(Collectors.joining(","));
        String body = "{\"prompt\":\"a\",\"json_schema\":{\"$defs\":{\"a\":{\"const\":\"" + "x".repeat(3000)
                + "\"}},\"anyOf\":[" + again + "]}}";
        long until = System.nanoTime() + TimeUnit.SECONDS.toNanos(BOUND_SECONDS);
        List<String> at = List.of();
        while (at.isEmpty()) {
            assertTrue(System.nanoTime() < until, "no grammar was seen being made");
            CompletableFuture<HttpResponse<String>> answer = ask(HttpRequest.BodyPublishers.ofString(body));
            while (at.isEmpty() && !answer.isDone()) {
                at = makingGrammars();
            }
            HttpResponse<String> refused = answer.get(BOUND_SECONDS, TimeUnit.SECONDS);
            assertEquals(400, refused.statusCode(), refused::body);
        }
        assertFalse(at.getFirst().contains("eventloop"), at::toString);
    }

    private static List<String> makingGrammars() {
        return Thread.getAllStackTraces().entrySet().stream()
                .filter(thread -> Arrays.stream(thread.getValue())
                        .anyMatch(frame -> frame.getClassName().equals(JsonSchemaGrammar.class.getName())))
                .map(Map.Entry::getKey)
                .map(Thread::getName)
                .toList();
    }

    @Test
    void eachRouteHasItsRowOfRights() {
        List<String> rows = Stream.of(RoutePermissions.Caller.values())
                .flatMap(caller -> RoutePermissions.routesOf(caller).stream())
                .toList();
        List<String> routes = api.mounted().stream()
                .filter(route -> route.methods() != null && route.getPath() != null && route.isExactPath())
                .flatMap(route -> route.methods().stream().map(method -> method + " " + route.getPath()))
                .filter(route -> !route.equals("GET /v1/models/:id"))
                .toList();
        assertEquals(Set.copyOf(rows.stream().filter(row -> !row.endsWith("*")).toList()), Set.copyOf(routes));
    }

    @Test
    void aRouteWithoutARowAnswersNobody() throws Exception {
        Profile.Api settings = new ProfileReader().read().api();
        Router router = Router.router(vertx);
        new RoutePermissions(
                        Environment.ofProcess().localSecret(),
                        new ApiKeyAuthenticator(
                                Environment.ofProcess().localSecret(), new OriginPolicy(settings), null, null),
                        new AnonymousConnectionLimiter(vertx, AnonymousConnectionLimiter.PATIENCE),
                        settings)
                .guard(router);
        router.get("/v1/shoal/forgotten").handler(RoutingContext::end);
        router.route().failureHandler(new FailureHandler(ErrorFormat.OPENAI, new ApiMetrics()));
        int port = await(vertx.createHttpServer().requestHandler(router).listen(0, "127.0.0.1"))
                .actualPort();
        var request = HttpRequest.newBuilder(URI.create("http://127.0.0.1:" + port + "/v1/shoal/forgotten"));
        assertEquals(
                404,
                http.send(request.build(), HttpResponse.BodyHandlers.discarding())
                        .statusCode());
    }

    /** A role has no members, so 404 is what a caller gets who has passed the guard. */
    @ParameterizedTest
    @CsvSource({
        "/v1/shoal/invitations",
        "/v1/shoal/invitations/",
        "/v1/models/../shoal/invitations",
        "//v1/shoal/%69nvitations"
    })
    void anotherAccountOnLoopbackCannotInvite(String path) throws Exception {
        for (String proof : List.of(
                "none",
                LocalProof.value(LocalSecret.ofUser()),
                LocalProof.ownPage("").replace("/#own=", ""))) {
            HttpResponse<String> answer = http.send(
                    HttpRequest.newBuilder(URI.create(url.replace("/v1/completions", path)))
                            .header("Content-Type", "application/json")
                            .header(LocalProof.HEADER, proof)
                            .POST(HttpRequest.BodyPublishers.ofString("{\"role\":\"standby\"}"))
                            .build(),
                    HttpResponse.BodyHandlers.ofString());
            assertTrue(
                    answer.body().contains(proof.equals("none") ? "shoal invite --page" : "has no members"),
                    answer::body);
        }
    }

    @Test
    void aRequestWithoutABodyIsRefused() throws Exception {
        HttpResponse<String> refused = ask(HttpRequest.BodyPublishers.noBody()).get(BOUND_SECONDS, TimeUnit.SECONDS);
        assertEquals(400, refused.statusCode(), refused::body);
        assertTrue(refused.body().contains("the body is no JSON object"), refused::body);
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
        /v1/chat/completions | : keep-alive | /error/message
        /v1/chat/completions | "delta":{}   | /error/message
        /v1/completions      | : keep-alive | /error/message
        /v1/responses        | : keep-alive | /response/error/message
        /v1/messages         | event: ping  | /error/message
        /api/chat            | '  '         | /error
        """)
    void aSilentStreamIsKeptAliveAndBreaksInItsOwnForm(String path, String sign, String error) throws Exception {
        String body = afterSilence(
                path, "\"stream\": true", sign, new JobMessage.GenerationEvent.Failed(ErrorCode.LOST, "gone"));
        String last = body.lines().filter(line -> line.contains("{")).toList().getLast();
        assertEquals(
                "gone",
                JsonMapper.shared()
                        .readTree(last.replaceFirst("^data: ", ""))
                        .at(error)
                        .asString());
    }

    @Test
    void silenceAddsNoEventToAResumableStream() throws Exception {
        String body = afterSilence(
                "/v1/chat/completions",
                "\"stream\": true, \"stream_options\": {\"resumable\": true}",
                ": keep-alive",
                new JobMessage.GenerationEvent.Failed(ErrorCode.LOST, "gone"));
        assertEquals(
                List.of("id: 1000000000"),
                body.lines().filter(line -> line.startsWith("id: ")).toList());
    }

    /** A client may have heard more from the former coordinator than this one has written so far. */
    @Test
    void aResumedStreamEndsOnceItsWordsProveToBeOthers() throws Exception {
        HttpRequest first = HttpRequest.newBuilder(URI.create(url))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(
                        "{\"prompt\": \"a\", \"stream\": true, \"stream_options\": {\"resumable\": true}}"))
                .build();
        var token = new JobMessage.GenerationEvent.Token(
                List.of(new ReplyEvent.Text("Yes")),
                List.of(),
                new ChosenToken(5, -1, List.of(), SamplingState.START),
                Provenance.NONE,
                -1);
        try (Stream<String> lines =
                http.send(first, HttpResponse.BodyHandlers.ofLines()).body()) {
            bus.tell(started.get(), token);
            String chunk =
                    lines.filter(line -> line.startsWith("data: ")).findFirst().orElseThrow();
            String id = JsonMapper.shared()
                    .readTree(chunk.substring("data: ".length()))
                    .required("id")
                    .asString();
            var heard = new ResumePoints();
            heard.add("Yes");
            HttpResponse<Stream<String>> resumed = http.send(
                    HttpRequest.newBuilder(URI.create(url).resolve("/v1/shoal/streams/" + id))
                            .header("Last-Event-ID", String.valueOf(heard.add("No")))
                            .build(),
                    HttpResponse.BodyHandlers.ofLines());
            assertEquals(200, resumed.statusCode());

            bus.tell(started.get(), token);
            bus.tell(started.get(), token);
            String next = resumed.body()
                    .filter(line -> line.startsWith("data: "))
                    .findFirst()
                    .orElseThrow();
            assertTrue(next.contains("other_wording"), next);
        }
    }

    @Test
    void aSilentWholeAnswerIsPaddedAndStaysJson() throws Exception {
        var ended = new JobMessage.GenerationEvent.Ended(
                List.of(new ReplyEvent.Text("late")), StopReason.EOS, null, 1, 0, 0, 0, List.of(), 0, true, null);
        assertEquals(
                "late",
                JsonMapper.shared()
                        .readTree(afterSilence("/v1/completions", "\"stream\": false", "\n\n", ended))
                        .at("/choices/0/text")
                        .asString());
    }

    @Test
    void aPaddedAnswerStillTellsItsError() throws Exception {
        String body = afterSilence(
                "/v1/messages",
                "\"stream\": false",
                "\n",
                new JobMessage.GenerationEvent.Failed(ErrorCode.LOST, "gone"));
        assertEquals(
                "api_error",
                JsonMapper.shared().readTree(body).at("/error/type").asString());
    }

    /** Reads until the sign of life, lets the generation end, and returns the whole body. */
    private String afterSilence(String path, String fields, String sign, JobMessage.GenerationEvent end)
            throws Exception {
        String body = """
            {"prompt": "a", "input": "a", "messages": [{"role": "user", "content": "a"}],""" + fields + "}";
        HttpRequest request = HttpRequest.newBuilder(URI.create(url).resolve(path))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
        try (InputStream in =
                http.send(request, HttpResponse.BodyHandlers.ofInputStream()).body()) {
            var heard = new StringBuilder();
            while (heard.indexOf(sign) < 0) {
                int next = in.read();
                assertTrue(next >= 0, heard::toString);
                heard.append((char) next);
            }
            bus.tell(started.get(), end);
            return heard + new String(in.readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    @ParameterizedTest
    @CsvSource({"localhost:1,200", "[::1]:1,200", "127.0.0.2,200", "127.example.org,403", "notlocalhost,403"})
    void onlyLoopbackNamesAreAnswered(String host, int status) throws Exception {
        try (var socket =
                new Socket(InetAddress.getLoopbackAddress(), URI.create(url).getPort())) {
            socket.getOutputStream()
                    .write(("HEAD /health HTTP/1.1\r\nHost: " + host + "\r\n\r\n").getBytes(StandardCharsets.UTF_8));
            assertEquals(
                    "HTTP/1.1 " + status, new String(socket.getInputStream().readNBytes(12), StandardCharsets.UTF_8));
        }
    }

    @ParameterizedTest
    @CsvSource({"OPTIONS,Origin,403", "POST,Origin,415", "POST,Referer,200"})
    void noWebPageMayAskByDefaultButCurlNeedsNoContentType(String method, String header, int status) throws Exception {
        HttpResponse<String> answer = http.send(
                HttpRequest.newBuilder(URI.create(url).resolve("/api/generate"))
                        .header(header, "http://localhost:5173")
                        .header("Content-Type", "application/x-www-form-urlencoded")
                        .method(
                                method,
                                HttpRequest.BodyPublishers.ofString("{\"system\":\"" + "100% ".repeat(9000) + "\"}"))
                        .build(),
                HttpResponse.BodyHandlers.ofString());
        assertEquals(status, answer.statusCode(), answer::body);
        assertEquals(List.of(), answer.headers().allValues("Access-Control-Allow-Origin"));
    }

    private static <T> T await(Future<T> future) {
        return future.toCompletionStage()
                .toCompletableFuture()
                .orTimeout(BOUND_SECONDS, TimeUnit.SECONDS)
                .join();
    }
}
