package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Iterator;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Endpoint;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.config.ShippedProfile;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.ClusterSecret;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.service.PidFile;
import shoal.verticles.store.ModelSplitter;

/** The three roles in this process, with room for one request and no queue. */
@Timeout(180)
@Tag("deep")
@Tag("serving")
class LastNodeTest {
    private static final String KEY = "a-key-of-more-than-16-bytes";
    private static final String WAITS = "the swarm waits for a node to join";

    @TempDir
    Path directory;

    private final List<Machine> running = new ArrayList<>();
    private final ExecutorService threads = Executors.newCachedThreadPool();
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final CapturedLog log = new CapturedLog();
    private Machine coordinator;

    @AfterEach
    void close() {
        http.shutdownNow();
        LocalSwarm.closeTogether(running);
        threads.close();
        log.close();
    }

    @Test
    void requestsAreToldWhatTheyWaitForAndGoOnWhenANodeIsBack() throws Exception {
        Path model = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        Path seeds = Files.createDirectory(directory.resolve("seeds"));
        new ModelSplitter().split(model, 2, seeds, "");
        Path plain = Files.writeString(directory.resolve("plain"), KEY);
        Path windows = Files.writeString(directory.resolve("windows"), KEY + "\r\n", StandardCharsets.UTF_16);
        start(Role.RENDEZVOUS, plain, "store.seedDirectory=" + seeds);
        Machine node = start(Role.NODE, plain);
        coordinator = start(
                Role.COORDINATOR,
                windows,
                "api.port=0",
                "api.keyFile=" + windows,
                "coordinator.sequences=2",
                "coordinator.queue=0");
        log.awaitLine("ready: .*");
        assertEquals(200, complete(false).statusCode());
        String metrics = http.send(request("/metrics").build(), HttpResponse.BodyHandlers.ofString())
                .body();
        assertTrue(metrics.contains("\nshoal_hop_seconds_sum{"), metrics);

        node.close();
        log.awaitLine("node .* is lost.*");
        HttpResponse<Stream<String>> whole = complete(false);
        assertEquals(503, whole.statusCode());
        assertTrue(whole.body().anyMatch(line -> line.contains(WAITS)));
        Iterator<String> stream = complete(true).body().iterator();
        skipTo(stream, ": " + WAITS);
        try (var client = new GenerateClient(Environment.ofProcess(), ClusterSecret.read(plain), "test")) {
            Future<GenerateClient.Answer> answer = threads.submit(() -> client.generate(
                    List.of(address(Role.COORDINATOR)),
                    new GenerationFrame.Generate("Once", 3, Sampling.GREEDY),
                    _ -> {}));
            log.awaitLine(WAITS + ".*");
            assertEquals(429, complete(true).statusCode());

            Machine small = start(Role.NODE, plain, "compute.memoryBytes=6000000");
            skipTo(stream, "cannot hold the model");
            small.close();

            start(Role.NODE, plain);
            assertEquals(3, answer.get().tokens().size());
            skipTo(stream, "\"finish_reason\":\"length\"");
        }

        try (var shutdown = new CapturedLog()) {
            coordinator.close();
            assertEquals(
                    List.of(),
                    shutdown.rest().stream()
                            .filter(line -> line.contains("is gone"))
                            .toList());
        }
    }

    private static void skipTo(Iterator<String> lines, String text) {
        do {
            assertTrue(lines.hasNext(), "the stream ended without " + text);
        } while (!lines.next().contains(text));
    }

    private Machine start(Role role, Path secret, String... keys) throws Exception {
        var reader = new ProfileReader()
                .file(ShippedProfile.write(role.text(), directory))
                .storeDirectory(directory.resolve(role.text()))
                .set("quic.port=0")
                .set("cluster.name=last-node")
                .set("cluster.port=15701") // The end-to-end tests run beside this one, from 5701 on.
                .set("cluster.secretFile=" + secret)
                .set("cluster.drainSeconds=0")
                .set("compute.device=cpu")
                .set("compute.threads=1");
        if (role != Role.RENDEZVOUS) {
            reader.set("bootstrap=" + address(Role.RENDEZVOUS));
        }
        Stream.of(keys).forEach(reader::set);
        var process = new Machine(Environment.ofProcess(), reader.read(), new RoleMembership(role, null), "test");
        running.add(process);
        process.start();
        return process;
    }

    private Endpoint address(Role role) throws IOException {
        return PidFile.read(directory.resolve(role.text())).orElseThrow().quic();
    }

    private HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create(coordinator.api()).resolve(path))
                .header("Authorization", "bearer " + KEY);
    }

    private HttpResponse<Stream<String>> complete(boolean stream) throws Exception {
        String body = "{\"prompt\":\"Once\",\"max_tokens\":3,\"temperature\":0,\"stream\":" + stream + "}";
        return http.send(
                request("/v1/completions")
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(body))
                        .build(),
                HttpResponse.BodyHandlers.ofLines());
    }
}
