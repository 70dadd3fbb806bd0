package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.concurrent.CompletableFuture;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Conditions;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A conversation outgrows its spare's memory, and its stage dies in the middle of an answer. */
final class SpareMirrorStoryTest {
    private static final List<Integer> PROMPT =
            new Random(1).ints(1500, 3, 200).boxed().toList();

    /** It keeps the layers from moving to the spare, whatever speeds are measured. */
    private static final Conditions FAR = Conditions.of(0, 40);

    @TempDir
    Path directory;

    @Test
    void theSpareGoesOnFromItsDiskAndItsBackup() throws Exception {
        play("llama-tiny", 864, 0);
    }

    @Test
    @Tag("deep")
    @Tag("agent")
    void soDoesOneWithRecurrentLayers() throws Exception {
        play("qwen35-tiny", 288, 125_952);
    }

    private static JsonNode ask(Computer machine) {
        String question =
                "{\"model\": \"m.gguf\", \"temperature\": 0, \"ignore_eos\": true, \"logprobs\": 1, \"max_tokens\": 400, \"prompt\": "
                        + PROMPT + "}";
        JsonNode answer = Checkout.JSON.readTree(
                machine.request("POST", "/v1/completions", question).body());
        assertEquals(400, answer.at("/choices/0/logprobs/token_logprobs").size(), answer::toString);
        return answer.path("choices");
    }

    /** The spare's memory holds 1,400 positions and one snapshot. */
    private void play(String like, int positionBytes, int snapshotBytes) throws Exception {
        try (Testbed testbed = Checkout.storyWithLinks(directory)
                .withOptions(
                        "--log-level=info",
                        "--set=coordinator.groups=never",
                        "--set=compute.givesWay=false",
                        Checkout.WITHOUT_DRAFTS)) {
            Computer desk = testbed.on("desk");
            desk.command("make-model", "--like", like, "--type", "Q8_0", "--out", "m.gguf");
            Path model = desk.home.resolve("m.gguf");
            String room = "--set=compute.copyBytes=" + (1400 * positionBytes + snapshotBytes);
            desk.up(model.toString(), "--set=compute.memoryBytes=1000", "--set=coordinator.placedFor=1");
            Computer attic = testbed.on("attic").join(desk.invitation("--no-standby"), room);
            Computer laptop = testbed.on("laptop")
                    .link(FAR)
                    .join(desk.awaitLine("ready on ").invitation("--no-standby"), room);
            desk.awaitLog("stands by for layers");
            JsonNode expected = ask(desk);
            laptop.awaitLog("1488 tokens has its second copy");

            desk.link(Conditions.of(0, 80));
            var answer = CompletableFuture.supplyAsync(() -> ask(desk), Thread::startVirtualThread);
            Pattern underWay = Pattern.compile("attic +writing, ([5-9]|\\d\\d)\\d tokens");
            Testbed.await(() -> underWay.matcher(desk.command("ps")).find(), testbed::said);
            attic.crash();
            laptop.link(Conditions.of(0, 0));
            desk.link(Conditions.of(0, 0));

            assertEquals(expected, answer.get());
            laptop.awaitLog("1488 tokens of a kept prefix came from this disk").awaitLog("a KV backup continues it");
        }
    }
}
