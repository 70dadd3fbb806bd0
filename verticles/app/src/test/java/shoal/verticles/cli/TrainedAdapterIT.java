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
import tools.jackson.databind.JsonNode;

/** SmolLM2 with an adapter that PEFT has trained answers as it does in PEFT, also when the machine that made the copy dies. */
@Tag("promise")
final class TrainedAdapterIT {
    private static final JsonNode CASES = TwoMachines.recorded("adapter");
    private static final String ADAPTER = TwoMachines.trained("adapter").toString();

    @TempDir
    private Path directory;

    private static ChatApi.Question question(String model, JsonNode recorded, int tokens) {
        return new ChatApi.Question(model, recorded.path("question").asString(), null, tokens);
    }

    @Test
    void aCopyAnswersAsInPeftThroughAFailover() throws Exception {
        PublishedModels.requireSmol();
        try (var home =
                new TwoMachines(directory, TwoMachines.SPLIT, Program.WITHOUT_DRAFTS, "--set=audit.percent=100")) {
            home.command(home.desk, "pull", "smollm2:135m", Program.MODEL.toString());
            home.command(home.laptop, "cp", "smollm2:135m", "keeper", "--adapter", ADAPTER);
            for (JsonNode each : CASES) {
                assertEquals(
                        each.path("text").asString(),
                        ChatApi.CHAT
                                .ask(home.laptop, question("keeper", each, 48), false)
                                .text(),
                        home::logs);
            }
            assertTrue(home.command(home.laptop, "show", "keeper").contains("a LoRA adapter"));
            JsonNode first = CASES.get(0);
            assertEquals(
                    first.path("base").asString(),
                    ChatApi.OLLAMA
                            .ask(home.laptop, question("smollm2:135m", first, 12), false)
                            .text());

            Program.Running refused = home.attempt(home.desk, "cp", "stories-q8_0.gguf", "wrong", "--adapter", ADAPTER);
            assertNotEquals(0, refused.awaitExit());
            assertTrue(
                    refused.said().matches("(?s).*is for another model: its .* is \\d+ × \\d+, and this model.*"),
                    refused::said);

            Path text = Files.writeString(directory.resolve("notes.txt"), "This is no adapter at all, but some text.");
            Program.Running unread =
                    home.attempt(home.desk, "cp", "smollm2:135m", "wrong", "--adapter", text.toString());
            assertTrue(unread.said().contains("shoal: notes.txt: this is not a GGUF file"), unread::said);

            Path modelfile = Files.write(
                    directory.resolve("Modelfile"),
                    List.of("FROM smollm2:135m", "ADAPTER " + ADAPTER, "PARAMETER temperature 0"));
            home.command(home.desk, "create", "made", "-f", modelfile.toString());
            JsonNode boat = CASES.get(1);
            assertEquals(
                    boat.path("text").asString(),
                    home.command(
                            home.laptop, "run", "made", boat.path("question").asString()));

            assertEquals(
                    first.path("text").asString(),
                    home.answerThroughAKill(ChatApi.CHAT.path, ChatApi.CHAT.request(question("keeper", first, 48))),
                    home::logs);
        }
    }
}
