package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** The names of the same weights are one loaded model, and each answers as it would alone. */
@Tag("loading")
final class SharedWeightsStoryTest {
    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void begin() throws IOException {
        testbed = Checkout.story(directory);
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private static JsonNode chat(Computer door, String model, String messages, String more) {
        HttpResponse<String> answer = door.request(
                "POST",
                "/v1/chat/completions",
                "{\"model\":\"%s\",\"messages\":[%s],\"seed\":1%s}".formatted(model, messages, more));
        return Checkout.JSON.readTree(answer.body());
    }

    private static String text(JsonNode answer) {
        assertTrue(answer.has("choices"), answer::toString);
        return answer.at("/choices/0/message/content").asString();
    }

    private static List<String> loads(Computer door) {
        return door.get("/v1/shoal/loads")
                .path("models")
                .valueStream()
                .filter(model -> !model.has("loaded_as"))
                .map(model -> model.path("name").asString())
                .toList();
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void copiesShareALoadAndItsCacheButNoSystemPromptParameterOrTemplate(boolean isPrivate) throws Exception {
        String user = "{\"role\":\"user\",\"content\":\"Tell me about Lily.\"}";
        String system = "Mia and Tom went to the park, and saw a big red ball. "
                .repeat(4)
                .strip();
        Computer desk = (isPrivate
                        ? testbed.on("desk").up("--private")
                        : testbed.on("desk").up())
                .awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        desk.command("pull", Checkout.MODEL.toString());
        String original = String.valueOf(Checkout.MODEL.getFileName());
        desk.command(
                "cp",
                original,
                "park",
                "--system",
                system,
                "--parameter",
                "temperature=0",
                "--parameter",
                "num_predict=9");
        Path modelfile = Files.writeString(
                directory.resolve("Modelfile"),
                "FROM " + original
                        + "\nTEMPLATE \"\"\"{% for m in messages %}{% endfor %}One day, a dog\"\"\"\nPARAMETER temperature 0");
        desk.command("create", "dog", "-f", modelfile.toString());
        laptop.awaitOutput("dog", "list");

        JsonNode park = chat(laptop, "park", user, "");
        assertEquals("park", park.path("model").asString(), park::toString);
        assertEquals(9, park.at("/usage/completion_tokens").asInt());
        JsonNode spelt = chat(
                laptop,
                original,
                "{\"role\":\"system\",\"content\":\"" + system + "\"}," + user,
                ",\"temperature\":0,\"max_tokens\":9");
        assertEquals(text(spelt), text(park));
        assertTrue(spelt.at("/usage/prompt_tokens_details/cached_tokens").asInt() > 0, spelt::toString);
        JsonNode plain = chat(laptop, original, user, ",\"max_tokens\":12,\"ignore_eos\":true");
        assertEquals(12, plain.at("/usage/completion_tokens").asInt());
        assertTrue(plain.at("/usage/prompt_tokens").asInt()
                < park.at("/usage/prompt_tokens").asInt() / 2);
        assertTrue(chat(laptop, "dog", user, ",\"max_tokens\":3")
                        .at("/usage/prompt_tokens")
                        .asInt(99)
                < 8);
        assertEquals(List.of(original), loads(desk));
        assertTrue(desk.command("ps").contains(original + " also answers as dog, park."));

        desk.command("rm", original);
        laptop.awaitOutput("park", "list");
        testbed.await(() -> !laptop.command("list").contains(original));
        assertEquals(text(park), text(chat(laptop, "park", user, "")));
        if (!isPrivate) {
            laptop.awaitOutput("any machine", "status");
            desk.crash();
            testbed.await(() -> chat(laptop, "dog", user, ",\"max_tokens\":3")
                            .at("/usage/prompt_tokens")
                            .asInt(99)
                    < 8);
            assertEquals(text(park), text(chat(laptop, "park", user, "")));
        }
    }

    @Test
    void aNameWithAProjectorSeesThroughTheLoadOfOneWithout() throws Exception {
        Path model = directory.resolve("seeing/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        Path blind = Files.copy(
                model, Files.createDirectory(directory.resolve("blind")).resolve("blind.gguf"));
        Computer desk = testbed.on("desk").up().awaitStart();
        desk.command("pull", blind.toString(), model.toString());
        String picture =
                "{\"role\":\"user\",\"content\":[{\"type\":\"image_url\",\"image_url\":{\"url\":\"data:image/png;base64,"
                        + TinyModels.base64("square.png") + "\"}}]}";
        text(chat(desk, "seeing.gguf", picture, ",\"max_tokens\":1"));
        assertEquals(List.of("blind.gguf"), loads(desk));
        assertEquals(
                400,
                chat(desk, "blind.gguf", picture, ",\"max_tokens\":1")
                        .at("/error/status")
                        .asInt());
    }

    @Test
    void aModelThatNeedsASleepingLaptopSaysSoEverywhereAndOffersAnother() throws Exception {
        String memory = "--set=compute.memoryBytes=4470000";
        Computer desk =
                testbed.on("desk").up(memory, "--set=compute.contextLength=256").awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation(), memory).awaitStart();
        Path small = directory.resolve("small/small.gguf");
        TinyModels.writeSeeing(0, small);
        desk.command("pull", Checkout.MODEL.toString(), small.toString());
        desk.command("cp", String.valueOf(Checkout.MODEL.getFileName()), "tales");
        String user = "{\"role\":\"user\",\"content\":\"Hello.\"}";
        text(chat(desk, "tales", user, ",\"max_tokens\":2"));
        laptop.crash();

        String cause = "tales needs laptop, which is off. small.gguf can answer now.";
        desk.awaitOutput("needs laptop, which is off. small.gguf can answer now.", "ps");
        desk.command("stop", "tales"); // A loaded model would wait a minute for the laptop.
        JsonNode error = chat(desk, "tales", user, "").path("error");
        assertEquals(cause, error.path("message").asString());
        assertEquals(
                "machine_off small.gguf",
                error.at("/wait/kind").asString() + " "
                        + error.at("/wait/alternative").asString());
        Run run = desk.attempt("run", "tales", "Hello.");
        assertTrue(run.said().replace('\n', ' ').contains("shoal: " + cause), run::said);
    }
}
