package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.expert.ExpertId;
import shoal.codec.wire.ExpertFrame;
import shoal.codec.wire.Role;
import shoal.core.serving.Users;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A coordinator and a node that pages, asked over HTTP. */
@Timeout(240)
class GatekeeperSwarmTest {
    @TempDir
    Path directory;

    private final HttpClient client = HttpClient.newHttpClient();
    private URI api;

    private JsonNode post(String path, String body) throws Exception {
        return JsonMapper.shared()
                .readTree(send(HttpRequest.newBuilder(api.resolve(path))
                        .header("Content-Type", "application/json")
                        .POST(HttpRequest.BodyPublishers.ofString(body.replace('\'', '"')))));
    }

    /** As the door hands on the request of a member that may not coordinate. */
    private String asMember(String path, String body) throws Exception {
        return send(HttpRequest.newBuilder(api.resolve(path))
                .header("Content-Type", "application/json")
                .header("Shoal-Asks-Only", "1")
                .POST(HttpRequest.BodyPublishers.ofString(body)));
    }

    private String send(HttpRequest.Builder request) throws Exception {
        return client.send(request.build(), HttpResponse.BodyHandlers.ofString())
                .body();
    }

    private void startCoordinator(SmallSwarm swarm) throws Exception {
        swarm.start(
                Role.COORDINATOR,
                "coordinator",
                "gatekeeper.rules=[{\"name\":\"sea\",\"keywords\":[\"blue whale\"],\"experts\":[\"1:2\"]}]");
        api = URI.create(swarm.log.awaitLine("answers programs at .*").getLast().replace("answers programs at ", ""));
        swarm.awaitReady("node");
        // The stage says that it pages before it gives a token.
        post("/v1/completions", "{'max_tokens':1,'prompt':'one'}");
    }

    @Test
    void rulesAndTrainedClustersReachTheStageAndOutliveTheCoordinator() throws Exception {
        Path model = directory.resolve("mixture.gguf");
        RandomModel.write(Recipe.of("mixtral-tiny"), FileType.Q8_0, false, 1, model, _ -> {});
        try (client;
                var swarm = new SmallSwarm(directory, model)) {
            swarm.node("node", 0, "compute.expertBytes=1000000");
            startCoordinator(swarm);
            assertEquals(
                    "{'paging':true,'clusters':[{'name':'sea','by':'rule','chance':1.0}],'experts':1,'likely':[{'layer':1,'expert':2}]}",
                    post("/v1/shoal/prefetch", "{'messages':[{'content':'A Blue Whale sw'}]}")
                            .toString()
                            .replace('"', '\''));
            assertTrue(post("/v1/shoal/gatekeeper", "{'train':true}")
                    .toString()
                    .contains("requests, and training needs 10"));

            // A request's usage arrives before the next one's first token, since both take the stage's one stream.
            for (int i = 0; i <= 10; i++) {
                post("/v1/completions", "{'max_tokens':3,'prompt':'" + (i % 2 == 0 ? "rabbit " : "dragon ") + i + "'}");
            }
            assertEquals(
                    List.of(new ExpertId(1, 2)),
                    swarm.received.get("node").stream()
                            .flatMap(frame -> frame instanceof ExpertFrame.ExpertWish wish
                                    ? wish.announced().stream()
                                    : Stream.empty())
                            .toList());
            String metrics = send(HttpRequest.newBuilder(api.resolve("/metrics")));
            assertTrue(metrics.matches("(?s).*\nshoal_expert_misses_total\\{[^}]*} [1-9].*"), metrics);
            var person = new AsUser(swarm.running("coordinator"), Users.PERSON + "ann");
            person.ask("/v1/completions", "{'max_tokens':3,'prompt':'a secret'}");
            person.ask("/v1/completions", "{'max_tokens':3,'prompt':'a secret'}");
            int learnt = post("/v1/shoal/gatekeeper", "{}").path("requests").asInt();
            person.ask("/v1/completions", "{'max_tokens':3,'prompt':'a secret'}");
            person.ask("/v1/completions", "{'max_tokens':3,'prompt':'a secret'}");
            assertEquals(
                    learnt, post("/v1/shoal/gatekeeper", "{}").path("requests").asInt());
            assertEquals("{\"paging\":true}", person.ask("/v1/shoal/prefetch", "{'prompt':'the rabbit'}"));
            assertTrue(person.ask("/v1/shoal/gatekeeper", "{}").contains("permission_error"));

            JsonNode trained = post("/v1/shoal/gatekeeper", "{'train':true}");
            assertEquals("classifier", trained.at("/clusters/1/by").asString(), trained::toString);

            swarm.stop("coordinator");
            startCoordinator(swarm);
            JsonNode named = post("/v1/shoal/prefetch", "{'prompt':'the rabbit'}");
            assertEquals("classifier", named.at("/clusters/0/by").asString(), named::toString);
            assertTrue(named.path("experts").asInt() >= 6, named::toString);

            assertEquals("{\"paging\":true}", asMember("/v1/shoal/prefetch", "{\"prompt\":\"the rabbit\"}"));
            assertTrue(asMember("/v1/shoal/gatekeeper", "{\"train\":true}").contains("permission_denied"));
        }
    }
}
