package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.IntFunction;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.TinyModels;
import shoal.verticles.testbed.HttpCrowd;
import shoal.verticles.testbed.HttpCrowd.Reply;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Thousands of requests at once. The testbed fails a story in which an event loop stalls. */
@Tag("crowds")
@Timeout(value = 8, unit = TimeUnit.MINUTES)
final class CrowdStoryTest {
    private static final int CROWD = Boolean.getBoolean("shoal.deep") ? 4000 : 1000;
    private static final int NOVELS = 24;
    private static final String COMPLETIONS = "/v1/completions";
    private static final String STORY =
            "{\"model\":\"stories-q8_0.gguf\",\"prompt\":\"Once upon a\",\"temperature\":0,\"ignore_eos\":true,\"max_tokens\":%d}";

    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws IOException {
        testbed = Checkout.story(directory).withOptions("--log-level=info");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private static List<CompletableFuture<Reply>> send(
            HttpCrowd crowd, int count, String path, IntFunction<String> body) {
        return IntStream.range(0, count)
                .mapToObj(number -> crowd.post(path, body.apply(number)))
                .toList();
    }

    private static JsonNode field(CompletableFuture<Reply> reply, String pointer) throws Exception {
        assertEquals(200, reply.get().status(), reply.get().body());
        JsonNode found = Checkout.JSON.readTree(reply.get().body()).at(pointer);
        assertFalse(found.isMissingNode(), reply.get().body());
        return found;
    }

    @Test
    void aMembersCrowdOutlivesALoadAndTheOwnersDeath() throws Exception {
        var desk = testbed.on("desk").up(Checkout.MODEL.toString(), Checkout.WITHOUT_DRAFTS);
        var laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        desk.command("pull", TinyModels.file("../embeddings/bert").normalize().toString());
        laptop.awaitOutput("bert", "list");
        IntFunction<String> passage =
                number -> "{\"model\":\"bert\",\"input\":\"" + "a ".repeat(1 + number % 7) + "\"}";

        try (var crowd = new HttpCrowd(laptop.page())) {
            var vectors = send(crowd, CROWD, "/api/embed", passage);
            CompletableFuture.allOf(vectors.toArray(CompletableFuture[]::new)).get();
            for (int text = 0; text < 7; text++) {
                JsonNode alone = field(crowd.post("/api/embed", passage.apply(text)), "/embeddings/0");
                for (int number = text; number < CROWD; number += 7) {
                    assertEquals(alone, field(vectors.get(number), "/embeddings/0"));
                }
            }

            for (var document : send(crowd, CROWD, "/v1/shoal/documents", _ -> "{\"data\":\"SGlnaCB0aWRl\"}")) {
                assertEquals("High tide", field(document, "/text").asString());
            }

            // Only an answer that has begun counts a recovery, and at some moments no short one has.
            var novels = send(crowd, NOVELS, COMPLETIONS, _ -> STORY.formatted(480));
            var stories = send(crowd, CROWD, COMPLETIONS, _ -> STORY.formatted(3));
            CompletableFuture.anyOf(stories.toArray(CompletableFuture[]::new)).get();
            desk.crash();
            for (var story : stories) {
                assertTrue(field(story, "/choices/0/text").asString().startsWith(" time"));
            }
            JsonNode unhurt = field(crowd.post(COMPLETIONS, STORY.formatted(480)), "/choices/0/text");
            int recoveries = 0;
            for (var novel : novels) {
                assertEquals(unhurt, field(novel, "/choices/0/text"));
                recoveries += field(novel, "/shoal/recoveries").asInt();
            }
            assertTrue(recoveries > 0, testbed::said);
        }
    }

    @Test
    void aQuestionDoesNotWaitUntilItsUsersBooksAreTokenized() throws Exception {
        var desk = testbed.on("desk")
                .up(Checkout.MODEL.toString(), Checkout.WITHOUT_DRAFTS)
                .awaitLine("ready on ");
        String book = "{\"content\":\"" + "Once upon a time. ".repeat(40_000) + "\"}";
        try (var crowd = new HttpCrowd(desk.page())) {
            var books = send(crowd, 16, "/tokenize", _ -> book);
            CompletableFuture.anyOf(books.toArray(CompletableFuture[]::new)).get();
            field(crowd.post("/tokenize", "{\"content\":\"Hello\"}"), "/tokens");
            assertTrue(books.stream().filter(CompletableFuture::isDone).count() < 12);
            for (var each : books) {
                field(each, "/tokens");
            }
        }
    }

    @Test
    void aFullQueueRefusesAndClientsThatLeaveFreeTheirPlaces() throws Exception {
        var desk = testbed.on("desk")
                .up(Checkout.WITHOUT_DRAFTS, "--set=coordinator.sequences=1")
                .awaitStart();
        desk.command("config", "set", "coordinator.queue", "300");
        desk.command("pull", Checkout.MODEL.toString());

        try (var crowd = new HttpCrowd(desk.page())) {
            var refused = new CompletableFuture<Reply>();
            send(crowd, 600, COMPLETIONS, _ -> STORY.formatted(400))
                    .forEach(each -> each.thenAccept(reply -> {
                        if (reply.status() != 200) {
                            refused.complete(reply);
                        }
                    }));
            Reply refusal = refused.get();
            assertEquals("429 2", refusal.status() + " " + refusal.retryAfter(), refusal.body());
            assertTrue(refusal.body().contains("300 requests may wait"), refusal.body());
            assertFalse(desk.request("GET", "/metrics", "").body().contains("shoal_requests_waiting 0"));
        }

        testbed.await(() -> desk.request("GET", "/metrics", "")
                .body()
                .matches("(?s).*shoal_generations_running 0.*shoal_requests_waiting 0.*"));
        try (var crowd = new HttpCrowd(desk.page())) {
            for (var story : send(crowd, 200, COMPLETIONS, _ -> STORY.formatted(1))) {
                assertEquals(" time", field(story, "/choices/0/text").asString());
            }
        }
        desk.awaitOutput("is unloaded", "stop", "stories-q8_0.gguf");
    }
}
