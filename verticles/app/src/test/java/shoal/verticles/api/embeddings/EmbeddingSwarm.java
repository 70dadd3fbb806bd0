package shoal.verticles.api.embeddings;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.List;
import java.util.UUID;
import java.util.stream.Stream;
import shoal.codec.wire.Role;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.LocalSwarm;
import shoal.verticles.launcher.Machine;
import shoal.verticles.store.ModelSplitter;
import shoal.verticles.testbed.Testbed;
import tools.jackson.core.json.JsonReadFeature;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Two nodes and a coordinator for each model, in this process. The first model is split; requests go to its coordinator. */
final class EmbeddingSwarm implements AutoCloseable {
    static final JsonMapper JSON =
            JsonMapper.builder().enable(JsonReadFeature.ALLOW_SINGLE_QUOTES).build();

    private final String cluster = "cluster.name=embeddings-" + UUID.randomUUID();
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Path directory;
    private final LocalSwarm swarm;
    private final List<Machine> nodes = new ArrayList<>();
    private final List<Machine> coordinators = new ArrayList<>();

    EmbeddingSwarm(Path directory) {
        this.directory = directory;
        swarm = new LocalSwarm(Environment.ofProcess(), directory, "test");
    }

    void serve(Path... models) throws Exception {
        Path seeds = Files.createDirectory(directory.resolve("seeds"));
        new ModelSplitter().split(models[0], 2, seeds, "");
        for (Path whole : List.of(models).subList(1, models.length)) {
            Files.copy(whole, seeds.resolve(whole.getFileName()));
        }
        start(Role.RENDEZVOUS, "rendezvous", "store.seedDirectory=" + seeds);
        nodes.add(start(Role.NODE, "first"));
        nodes.add(start(Role.NODE, "second"));
        for (Path model : models) {
            String name = coordinators.isEmpty()
                    ? "vocabulary.gguf"
                    : model.getFileName().toString();
            coordinators.add(
                    start(Role.COORDINATOR, name, "coordinator.model=" + name, "coordinator.nodes=2", "api.port=0"));
        }
        for (Machine coordinator : coordinators) {
            swarm.awaitServing(coordinator);
        }
        // Roles learn of each other's models by polls, which a busy coordinator can miss.
        Testbed.await(() -> get("/v1/models").path("data").size() >= models.length, () -> "a model is not listed");
    }

    /** Ends every node without handing work over, and starts a new one. */
    void replaceNodes() throws Exception {
        LocalSwarm.closeTogether(nodes);
        start(Role.NODE, "replacement");
    }

    private Machine start(Role role, String name, String... keys) throws Exception {
        return swarm.start(role, name, reader -> {
            // The bus takes the next free port from here on, away from those of the end-to-end tests.
            reader.set(cluster)
                    .set("cluster.port=17701")
                    .set("quic.port=0")
                    .set("compute.device=cpu")
                    .set("compute.threads=1");
            Stream.of(keys).forEach(reader::set);
        });
    }

    /** @param body a map, or JSON that may have single quotes */
    JsonNode post(String path, Object body, int status) throws Exception {
        JsonNode json = body instanceof String text ? JSON.readTree(text) : JSON.valueToTree(body);
        return send(
                request(path)
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(json.toString())),
                status);
    }

    JsonNode get(String path) throws Exception {
        return send(request(path), 200);
    }

    private HttpRequest.Builder request(String path) {
        return HttpRequest.newBuilder(URI.create(coordinators.getFirst().api()).resolve(path));
    }

    private JsonNode send(HttpRequest.Builder request, int status) throws Exception {
        HttpResponse<String> response = http.send(request.build(), HttpResponse.BodyHandlers.ofString());
        assertEquals(status, response.statusCode(), response::body);
        return JSON.readTree(response.body());
    }

    static double[] numbers(JsonNode list) {
        return list.valueStream().mapToDouble(JsonNode::asDouble).toArray();
    }

    static ByteBuffer bytes(JsonNode base64) {
        return ByteBuffer.wrap(Base64.getDecoder().decode(base64.asString())).order(ByteOrder.LITTLE_ENDIAN);
    }

    static double[] unit(double[] vector) {
        double length = Math.sqrt(Arrays.stream(vector).map(x -> x * x).sum());
        return Arrays.stream(vector).map(x -> x / length).toArray();
    }

    @Override
    public void close() {
        http.shutdownNow();
        swarm.close();
    }
}
