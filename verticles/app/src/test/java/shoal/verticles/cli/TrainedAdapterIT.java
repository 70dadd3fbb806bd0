package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import tools.jackson.databind.JsonNode;

/** SmolLM2 with an adapter that PEFT has trained answers as it does in PEFT, also when the machine that made the copy dies. */
@Tag("promise")
final class TrainedAdapterIT {
    private static final JsonNode CASES = Checkout.recorded("adapter");
    private static final String ADAPTER = Checkout.trained("adapter").toString();

    @TempDir
    private Path directory;

    private static ChatApi.Question question(String model, JsonNode recorded, int tokens) {
        return new ChatApi.Question(model, recorded.path("question").asString(), null, tokens);
    }

    @Test
    void aCopyAnswersAsInPeftThroughAFailover() throws Exception {
        PublishedModels.requireSmol();
        try (var testbed = Checkout.processes(directory).withOptions("--set=compute.device=cpu", "--log-level=info")) {
            var desk = testbed.on("desk").up(Checkout.SPLIT, Checkout.WITHOUT_DRAFTS, "--set=audit.percent=100");
            var laptop = testbed.on("laptop").join(desk.firstInvitation()).awaitStart();
            desk.command("pull", "smollm2:135m", Checkout.MODEL.toString());
            laptop.command("cp", "smollm2:135m", "keeper", "--adapter", ADAPTER);
            for (JsonNode each : CASES) {
                assertEquals(
                        each.path("text").asString(),
                        ChatApi.CHAT
                                .ask(laptop, question("keeper", each, 48), false)
                                .text(),
                        testbed::said);
            }
            assertTrue(laptop.command("show", "keeper").contains("a LoRA adapter"));
            JsonNode first = CASES.get(0);
            assertEquals(
                    first.path("base").asString(),
                    ChatApi.OLLAMA
                            .ask(laptop, question("smollm2:135m", first, 12), false)
                            .text());

            assertEquals(
                    List.of("loaded", "loaded"),
                    laptop.get("/v1/shoal/loads").findValuesAsString("state"),
                    "side by side");
            Run refused = desk.attempt("cp", "stories-q8_0.gguf", "wrong", "--adapter", ADAPTER);
            assertNotEquals(0, refused.awaitExit());
            assertTrue(
                    refused.said().matches("(?s).*is for another model: its .* is \\d+ × \\d+, and this model.*"),
                    refused::said);

            Path text = Files.writeString(directory.resolve("notes.txt"), "This is no adapter at all, but some text.");
            Run unread = desk.attempt("cp", "smollm2:135m", "wrong", "--adapter", text.toString());
            assertTrue(unread.said().contains("shoal: notes.txt: this is not a GGUF file"), unread::said);

            Path modelfile = Files.write(
                    directory.resolve("Modelfile"),
                    List.of("FROM smollm2:135m", "ADAPTER " + ADAPTER, "PARAMETER temperature 0"));
            desk.command("create", "made", "-f", modelfile.toString());
            JsonNode boat = CASES.get(1);
            assertEquals(
                    boat.path("text").asString(),
                    laptop.command("run", "made", boat.path("question").asString()));

            assertEquals(
                    first.path("text").asString(),
                    ChatApi.answerThroughAKill(
                            desk, laptop, ChatApi.CHAT.path, ChatApi.CHAT.request(question("keeper", first, 48))),
                    testbed::said);
        }
    }
}
