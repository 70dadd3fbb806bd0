package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Future;
import io.vertx.core.Vertx;
import io.vertx.core.http.HttpClient;
import io.vertx.core.http.HttpMethod;
import io.vertx.core.http.RequestOptions;
import io.vertx.core.net.SocketAddress;
import java.net.URI;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.ErrorCode;
import shoal.codec.wire.ModelPreset;
import shoal.codec.wire.Overlays;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.core.models.ModelFacts;
import shoal.core.models.ModelList;
import shoal.core.models.SwarmModel;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.CommandBus;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.bus.ProofMessage;
import shoal.verticles.bus.StatusMessage;
import shoal.verticles.config.Profile;
import shoal.verticles.config.ProfileException;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.quic.QuicEndpoint;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The names of models and of the server itself. Every request goes to loopback, whatever its Host header says. */
@Timeout(120)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
final class NamesTest {
    private static final String FILE = "Small-1B.Q4_K_M.gguf";
    private static final String GIVEN = "hf.co/who/Small-1B-GGUF:Q4_K_M";
    private static final StatusMessage.SwarmState READY = new StatusMessage.SwarmState(
            FILE,
            new ModelFacts("", 1, "llama", "F16", 1, 1, 512, "", List.of("completion")),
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
            Map.of());

    private final Vertx vertx = Vertx.vertx();
    private final HttpClient http = vertx.createHttpClient();
    private QuicEndpoint endpoint;
    private int port;
    private volatile Map<String, ModelPreset> presets;
    private volatile StatusMessage.SwarmState state = READY;
    private volatile JobMessage.StartGeneration started;

    private record Reply(int status, JsonNode body) {}

    @BeforeAll
    void open() {
        Profile profile = new ProfileReader()
                .set("api.port=0")
                .set("api.hosts=https://LLM.example:8443/v1,*.home.example")
                .read();
        endpoint = QuicEndpoint.open(
                        vertx,
                        Identity.create(),
                        new QuicEndpoint.Settings(
                                new Endpoint("127.0.0.1", 0),
                                List.of(),
                                Role.COORDINATOR,
                                profile.cluster().name(),
                                null,
                                "test",
                                Protocol.CURRENT))
                .await();
        CommandBus bus = CommandBus.install(vertx);
        FixedClusterState.answer(
                bus,
                endpoint.nodeId(),
                () -> state,
                () -> presets.entrySet().stream()
                        .map(each -> new SwarmModel(
                                each.getKey(),
                                each.getValue(),
                                null,
                                null,
                                null,
                                Instant.EPOCH,
                                true,
                                ModelList.nameOf(each.getKey(), each.getValue()),
                                Overlays.NONE))
                        .toList());
        bus.answerLocally(BusAddresses.START_GENERATION, start -> {
            started = start;
            return Future.succeededFuture(new JobMessage.GenerationEvent.Failed(ErrorCode.BUSY, "busy"));
        });
        var api = new ApiVerticle(Environment.ofProcess(), endpoint, bus, profile, null);
        vertx.deployVerticle(api).await();
        port = URI.create(api.baseUrl()).getPort();
    }

    @BeforeEach
    void serveOneOfTwo() {
        var both = new LinkedHashMap<String, ModelPreset>();
        both.put(
                FILE,
                new ModelPreset(
                        List.of(GIVEN, "https://example.org/get", "tuned:Q8_0", "butler"),
                        "Serve.",
                        List.of(),
                        Map.of("seed", 7.0, "presence_penalty", 1.5),
                        List.of("User:"),
                        ""));
        both.put("late-1b.gguf", ModelPreset.named(List.of("late:1b")));
        presets = both;
        state = READY;
    }

    @AfterAll
    void close() {
        endpoint.close().otherwiseEmpty().await();
        vertx.close().await();
    }

    private Reply ask(String host, String path, String body) {
        return ask(host, path, body, "Accept");
    }

    private Reply ask(String host, String path, String body, String mark) {
        var options = new RequestOptions()
                .setServer(SocketAddress.inetSocketAddress(port, "127.0.0.1"))
                .setHost("127.0.0.1")
                .setPort(port)
                .setURI(path)
                .setMethod(body.isEmpty() ? HttpMethod.GET : HttpMethod.POST)
                .putHeader("Host", host)
                .putHeader(mark, "*/*")
                .putHeader("Content-Type", "application/json");
        return http.request(options)
                .compose(request -> request.send(body)
                        .compose(response -> response.body()
                                .map(bytes -> new Reply(
                                        response.statusCode(),
                                        JsonMapper.shared().readTree(bytes.getBytes())))))
                .await();
    }

    private Reply show(String model) {
        return ask("localhost", "/api/show", JsonMapper.shared().writeValueAsString(Map.of("model", model)));
    }

    @ParameterizedTest
    @CsvSource({
        "host.docker.internal:8080, 200",
        "Host.Containers.Internal, 200",
        "localhost., 200",
        "llm.example, 200",
        "a.b.home.example:1, 200",
        "host.docker.internal.example, 403",
        "other.internal, 403",
        "a.llm.example, 403",
        "myhome.example, 403"
    })
    void containersAndListedHostsAreAnswered(String host, int status) {
        assertEquals(status, ask(host, "/api/tags", "").status);
    }

    @Test
    void aHostThatIsNoneIsRefusedAtTheStart() {
        assertThrows(
                ProfileException.class,
                () -> new ProfileReader().set("api.hosts=a b").read().api().allowedHosts());
    }

    @ParameterizedTest
    @CsvSource({
        GIVEN + ", 200",
        FILE + ", 200",
        "small-1b, 200",
        "/models/" + FILE + ", 200",
        "HF.co/who/small-1b-gguf:q4_k_m, 200",
        "huggingface.co/who/Small-1B-GGUF:Q4_K_M, 200",
        "https://me:secret@example.org/get?key=1, 200",
        "C:\\models\\tuned:Q8_0, 200",
        "./tuned/, 200",
        "butler:latest, 200",
        "butler:7b, 404",
        "hf.co/other/Small-1B-GGUF:Q4_K_M, 404",
        "hf.co/who/Small-1B-GGUF:Q8_0, 404",
        "/, 404",
        "late:1b, 503",
        "late-1b.gguf, 503"
    })
    void aModelAnswersToItsNames(String name, int status) {
        Reply reply = show(name);
        assertEquals(status, reply.status, reply::toString);
        assertEquals(status == 200 ? GIVEN : "", reply.body.path("name").asString(""));
    }

    @Test
    void modelsAreListedUnderTheirGivenNamesFromTheStart() {
        assertEquals(
                List.of(GIVEN, "late:1b"),
                ask("localhost", "/api/tags", "").body.findValuesAsString("name"));
        assertEquals(
                List.of(GIVEN, "late:1b"),
                ask("localhost", "/v1/models", "").body.findValuesAsString("id"));
        for (String path : List.of(GIVEN, GIVEN.replace("/", "%2F"))) {
            assertEquals(
                    GIVEN,
                    ask("localhost", "/v1/models/" + path, "").body.path("id").asString(""));
        }
    }

    @Test
    void ollamasListHasTagsAndAShortNameIsNoGuess() {
        presets = Map.of(FILE, ModelPreset.NONE, "Small-1B.Q8_0.gguf", ModelPreset.NONE);

        assertTrue(ask("localhost", "/api/tags", "")
                .body
                .findValuesAsString("name")
                .contains(FILE + ":latest"));
        assertEquals(200, show(FILE + ":latest").status);
        assertTrue(show("small-1b").body.toString().contains("may mean"));
    }

    @Test
    void withoutARosterNoNameIsDeniedUntilTheModelIsFound() {
        presets = Map.of();
        assertEquals(404, show("other").status);
        state = new StatusMessage.SwarmState(
                null,
                null,
                false,
                false,
                "no model yet",
                0,
                List.of(),
                false,
                ProofMessage.AuditState.NONE,
                List.of(),
                false,
                List.of(),
                Map.of());
        assertEquals(503, show("other").status);
    }

    @Test
    void aRequestsOwnParametersComeFirst() {
        ask("localhost", "/v1/completions", "{\"prompt\":\"a\"}");
        assertEquals(7, started.sampling().seed());
        assertEquals(1.5f, started.sampling().penalties().presence());
        ask("localhost", "/api/generate", "{\"prompt\":\"a\",\"options\":{\"presence_penalty\":0}}");
        assertEquals(7, started.sampling().seed());
        assertEquals(0, started.sampling().penalties().presence());
        JsonNode shown = show(GIVEN).body;
        assertEquals("Serve.", shown.path("system").asString());
        assertTrue(
                shown.path("parameters").asString().endsWith("presence_penalty 1.5\nseed 7\nstop \"User:\""),
                shown::toString);
    }

    @Test
    void theCataloguesSamplingIsAppliedAndShown() {
        presets = Map.of(FILE, ModelPreset.named(List.of("qwen3.5:9b")).over(Map.of("top_k", 3.0)));
        String shown = show("qwen3.5:9b").body.path("parameters").asString();
        assertTrue(shown.endsWith("presence_penalty 1.5\ntemperature 1\ntop_k 3\ntop_p 0.95"), shown);
        ask("localhost", "/v1/completions", "{\"prompt\":\"a\"}");
        assertEquals(1.5f, started.sampling().penalties().presence());
    }

    @Test
    void aPrivateSwarmsMemberIsNotShownTheSystemPrompt() {
        assertEquals("Serve.", show("butler").body.path("system").asString());
        Reply handedOn = ask("localhost", "/api/show", "{\"model\":\"butler\"}", "Shoal-Asks-Only");
        assertEquals(200, handedOn.status);
        assertFalse(handedOn.body.toString().contains("Serve."), handedOn.body::toString);
    }
}
