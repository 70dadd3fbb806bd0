package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.Random;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Two conversations take turns, so that a spare's section has to begin the first one anew. */
@Tag("deep")
@Tag("replica-mixes")
final class OwnCopyStoryTest {
    private static JsonNode ask(Computer machine, int conversation, int tokens) {
        String question =
                "{\"model\": \"default\", \"temperature\": 0, \"max_tokens\": 4, \"logprobs\": 1, \"prompt\": "
                        + new Random(conversation)
                                .ints(tokens, 300, 1000)
                                .boxed()
                                .toList() + "}";
        JsonNode answer = Checkout.JSON.readTree(
                machine.request("POST", "/v1/completions", question).body());
        assertTrue(answer.at("/choices/0/logprobs/token_logprobs/0").isNumber(), answer::toString);
        return answer.path("choices");
    }

    @Test
    void aSectionBeginsFromItsNodesCopyAndGivesTheSameBits(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)
                .withOptions(
                        "--log-level=info",
                        "--set=compute.threads=1",
                        "--set=compute.givesWay=false",
                        "--set=coordinator.groups=never")) {
            Computer desk = testbed.on("desk");
            desk.command("make-model", "--like", "qwen2-0.5b", "--type", "Q8_0", "--out", "m.gguf");
            String model = desk.home.resolve("m.gguf").toString();
            Computer alone = testbed.on("alone").up(model).awaitLine("ready on ");
            JsonNode expected = ask(alone, 1, 2000);
            alone.crash();
            Computer laptop = testbed.on("laptop")
                    .join(desk.up(model).awaitLine("ready on ").invitation());
            desk.awaitLog("stands by for layers");

            ask(desk, 1, 1100);
            ask(desk, 2, 900);
            assertEquals(expected, ask(desk, 1, 2000));
            String logs = desk.machine().output() + laptop.machine().output();
            assertTrue(
                    Pattern.compile("positions 0 to \\d{4} came from this node's own copy")
                            .matcher(logs)
                            .find(),
                    logs);
            assertFalse(logs.contains("without their spares"), logs);
        }
    }
}
