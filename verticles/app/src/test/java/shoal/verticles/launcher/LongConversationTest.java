package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.wire.Role;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.verticles.environment.Environment;
import shoal.verticles.store.ModelSplitter;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** No bound of the shipped profiles stands in the way of 30,000 tokens. Both layers have a sliding window, which keeps this cheap. */
@Timeout(300)
class LongConversationTest {
    private static final Recipe MODEL =
            new Recipe("long", Recipe.Family.GEMMA3, 2, 32, 1, 1, 32, 32, 1024, 32_768, 1e6f, 0, 0, 0, true);

    private URI completions;

    @Test
    void aLongPromptIsPrefilledOnceAndItsCachedTokensAreTold(@TempDir Path directory) throws Exception {
        Path file = directory.resolve("long.gguf");
        RandomModel.write(MODEL, FileType.Q8_0, false, 1, file, _ -> {});
        Path seeds = Files.createDirectory(directory.resolve("seeds"));
        new ModelSplitter().split(file, 2, seeds, "");
        try (var swarm = new LocalSwarm(Environment.ofProcess(), directory, "test")) {
            start(swarm, Role.RENDEZVOUS, "store.seedDirectory=" + seeds);
            start(swarm, Role.NODE, "compute.device=cpu", "compute.threads=1");
            Machine coordinator = start(swarm, Role.COORDINATOR, "api.port=0");
            swarm.awaitServing(coordinator);
            completions = URI.create(coordinator.api() + "/completions");

            var prompt = new ArrayList<>(
                    new Random(1).ints(30_000, 300, 1000).boxed().toList());
            // The grammar ends the answer, and has all tokens sent to the last stage too.
            var turn = Map.of("prompt", prompt, "max_tokens", 32_000, "grammar", "root ::= \"yes\"");
            assertEquals(0, cached(post(turn)));
            prompt.add(299);
            assertEquals(30_000, cached(post(turn)));
            prompt.set(24_005, 299);
            assertEquals(24_000, cached(post(turn)));

            JsonNode scores = post(Map.of(
                            "prompt", prompt.subList(0, 100), "max_tokens", 1, "echo", true, "logprobs", 1))
                    .at("/choices/0/logprobs/token_logprobs");
            assertTrue(scores.get(0).isNull(), scores::toString);
            for (int position = 1; position < 100; position++) {
                assertTrue(scores.get(position).asDouble() < 0, scores::toString);
            }
        }
    }

    private static Machine start(LocalSwarm swarm, Role role, String... keys) throws Exception {
        return swarm.start(role, role.text(), profile -> {
            // The bus takes the first free port from this one on; the end-to-end tests begin at 5701.
            profile.set("quic.port=0").set("cluster.name=long-conversation").set("cluster.port=15701");
            List.of(keys).forEach(profile::set);
        });
    }

    private static int cached(JsonNode answer) {
        assertEquals("yes", answer.at("/choices/0/text").asString());
        return answer.requiredAt("/usage/prompt_tokens_details/cached_tokens").asInt();
    }

    private JsonNode post(Map<String, ?> body) throws Exception {
        try (var http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            var answer = http.send(
                    HttpRequest.newBuilder(completions)
                            .header("Content-Type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofString(
                                    JsonMapper.shared().writeValueAsString(body)))
                            .build(),
                    HttpResponse.BodyHandlers.ofString());
            assertEquals(200, answer.statusCode(), answer::body);
            return JsonMapper.shared().readTree(answer.body());
        }
    }
}
