package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;

/** SmolVLM, as Shoal converts it, reads a word and names a colour with transformers' tokens. The coordinator encodes each picture once. */
@Tag("deep")
@Tag("pictures")
final class TrainedPicturesIT {
    private static final String MODEL = "smolvlm:256m";
    private static final JsonNode CASES = Checkout.recorded("pictures");

    @TempDir
    private Path directory;

    private static Path picture(JsonNode recorded) {
        return Checkout.trained(recorded.path("picture").asString());
    }

    private static ChatApi.Question question(JsonNode recorded) {
        return new ChatApi.Question(MODEL, recorded.path("question").asString(), picture(recorded), 40);
    }

    private static String text(JsonNode recorded) {
        return recorded.path("text").asString().strip();
    }

    @Test
    void itSeesThroughEachDoorAndThroughAKill() throws Exception {
        PublishedModels.require(MODEL);
        assertTrue(text(CASES.get(0)).matches("(?is).*ocean.*")
                && text(CASES.get(1)).contains("green"));
        try (var testbed = Checkout.processes(directory).withOptions("--set=compute.device=cpu", "--log-level=info")) {
            var desk = testbed.on("desk").up(Checkout.SPLIT, Checkout.WITHOUT_DRAFTS);
            var laptop = testbed.on("laptop").join(desk.firstInvitation()).awaitStart();
            Path modelfile =
                    Files.write(directory.resolve("Modelfile"), List.of("FROM " + MODEL, "PARAMETER temperature 0"));
            desk.command("create", MODEL, "-f", modelfile.toString());
            for (JsonNode each : CASES) {
                for (ChatApi api : ChatApi.values()) {
                    assertEquals(
                            text(each),
                            api.ask(desk, question(each), api.ordinal() % 2 == 0)
                                    .text()
                                    .strip(),
                            api::name);
                }
                ChatApi.send(
                        desk,
                        ChatApi.CHAT.path,
                        ChatApi.CHAT.request(question(each)),
                        reply -> assertEquals(
                                each.path("prompt_tokens").size(),
                                reply.at("/usage/prompt_tokens").asInt()));
                assertEquals(
                        text(each),
                        desk.command(
                                "run",
                                MODEL,
                                picture(each) + " " + each.path("question").asString(),
                                "--tokens=40"));
            }
            JsonNode longer = CASES.get(1);
            assertEquals(
                    text(longer),
                    ChatApi.answerThroughAKill(desk, laptop, ChatApi.CHAT.path, ChatApi.CHAT.request(question(longer)))
                            .strip(),
                    testbed::said);
            assertEquals(
                    text(longer),
                    ChatApi.CHAT.ask(desk, question(longer), false).text().strip());
            askOnThePage(desk);
        }
    }

    private void askOnThePage(Computer machine) throws Exception {
        Path sources = Checkout.REPOSITORY.resolve("verticles/app/src/test/page");
        ClientPrograms.installNpm(sources);
        String report = ClientPrograms.run(
                directory,
                directory,
                Map.of(),
                List.of(
                        "node",
                        "--test-reporter=tap",
                        sources.resolve("pictures.test.js").toString(),
                        BrowserPrograms.headlessShell().toString(),
                        machine.api(),
                        Checkout.trained("").toString()));
        assertTrue(report.contains("\n# fail 0\n") && !report.contains("\n# pass 0\n"), report);
    }
}
