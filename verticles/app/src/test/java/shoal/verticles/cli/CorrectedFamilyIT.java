package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import tools.jackson.databind.JsonNode;

/** Shoal 0.5 computes gpt-oss otherwise than its publisher. Its machines still take part, and its receipts still hold. */
@Tag("deep")
@Tag("publishers")
final class CorrectedFamilyIT {
    private static final String PROMPT = "Once upon a time there was a boat. ".repeat(5);
    private static final List<String> LOCAL = List.of("--port=0", "--listen-addr=127.0.0.1");

    @TempDir
    private Path directory;

    private Path model;

    /** What Shoal 0.5 has written for this model and prompt: an answer with its receipt, and a prefix. */
    private Path earlier;

    @BeforeEach
    void write() throws IOException {
        model = directory.resolve("model.gguf");
        RandomModel.write(Recipe.of("gpt-oss-tiny"), FileType.F32, true, 1, model, _ -> {});
        earlier = directory.resolve("earlier");
        EarlierVersion.FIFTH.unpack("results", earlier);
    }

    private static JsonNode ask(String api, boolean receipt) throws Exception {
        return Checkout.JSON.readTree(ClientPrograms.run(new ProcessBuilder(
                "curl",
                "-sS",
                "--fail-with-body",
                api + "/completions",
                "--json",
                Checkout.JSON.writeValueAsString(Map.of(
                        "prompt", PROMPT, "max_tokens", 20, "temperature", 0, "logprobs", 1, "receipt", receipt)))));
    }

    @Test
    void theReceiptsOfBothVersionsHold() throws Exception {
        try (var testbed = Checkout.processes(directory)) {
            JsonNode itsAnswer = Checkout.JSON.readTree(earlier.resolve("answer.json"));
            Computer desk = testbed.on("desk").up(model.toString()).awaitLine("ready on ");
            JsonNode ours = ask(desk.api(), true);

            assertNotEquals(itsAnswer.at("/choices/0/logprobs"), ours.at("/choices/0/logprobs"));
            for (JsonNode answer : List.of(itsAnswer, ours)) {
                assertEquals(answer == ours, answer.toString().contains(", corrected"), answer::toString);
                Path file = Files.writeString(directory.resolve("answer.json"), answer.toString());
                desk.command("verify", file.toString(), "--model=" + model);
            }
        }
    }

    @Test
    void aPrefixOfTheOlderVersionIsNeitherUsedNorTaken() throws Exception {
        String text = "--text-file=" + Files.writeString(directory.resolve("text"), PROMPT);
        try (var testbed = Checkout.processes(directory)) {
            Computer desk = testbed.on("desk");
            String[] make = {"prefix", "make", model.toString(), text, "--json"};
            String[] generate = {"generate", "--model=" + model, "--prompt=" + PROMPT + "So", "--tokens=1", "--json"};
            Path file = EarlierVersion.storePrefix(earlier.resolve("prefixes"), desk);

            assertFalse(desk.attempt(generate).json().has("cached_tokens"));
            Run adding = testbed.on("laptop").attempt("prefix", "add", model.toString(), file.toString());
            assertTrue(adding.said().contains("Shoal 0.5"), adding::said);
            desk.command(make);
            assertTrue(desk.attempt(generate).json().has("cached_tokens"));
        }
    }
}
