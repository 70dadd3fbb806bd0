package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import tools.jackson.databind.node.ObjectNode;

/** A trained model over two machines drafts with default settings, and says what it says without drafts. */
@Tag("deep")
@Tag("serving")
class DraftsIT {
    private static final int TOKENS = 160;
    private static final String FILE = "def mean(values):\n    total = sum(values)\n    return total / len(values)\n";

    @TempDir
    private Path directory;

    @Test
    void aSiblingIsFoundAndChangesNoTokenThroughAKill() throws Exception {
        // The same model in 32 bits and in 4 makes a pair without a second download.
        Path large = converted("F32");
        Path small = Files.copy(
                converted("Q4_0"),
                directory.resolve("small-q4_0.gguf")); // rm would delete a conversion from the cache.

        try (var testbed = Checkout.processes(directory)
                .withOptions("--log-level=info", "--set=compute.threads=1", "--set=compute.device=cpu")) {
            var plain = testbed.on("plain").up(large.toString(), Checkout.WITHOUT_DRAFTS);
            List<String> chats;
            List<String> story;
            try (var api = new Streams(plain.api(), TOKENS)) {
                api.awaitHealth();
                chats = chats(api);
                story = api.begin(1).texts();
                assertEquals(0, api.counter("shoal_drafted_tokens_total"));
            }
            plain.crash();

            var desk = testbed.on("desk")
                    .up(large.toString(), "--set=coordinator.nodes=2", "--set=coordinator.groups=never");
            var laptop = testbed.on("laptop").join(desk.firstInvitation(), "--no-standby");
            try (var api = new Streams(desk.api(), TOKENS)) {
                api.awaitSwarm(swarm -> Streams.in(swarm, "serving").size() == 2);
                // The bundled model is smaller still, but has another vocabulary.
                desk.command("pull", Checkout.MODEL.toString(), small.toString());
                assertTrue(
                        desk.machine()
                                .awaitLog(" drafts for ")
                                .toLowerCase(Locale.ROOT)
                                .contains("q4_0"),
                        desk::said);
                assertEquals(chats, chats(api));
                assertTrue(api.counter("shoal_accepted_tokens_total") > 0);

                Streams.UnderWay answer = api.begin(1);
                answer.awaitAll();
                laptop.crash();
                assertEquals(story, answer.texts());
                assertTrue(
                        answer.told().getFirst().last().at("/shoal/recoveries").asInt() > 0, desk::said);

                desk.command("rm", small.getFileName().toString());
                desk.awaitLog(" drafts no more");
            }
        }
    }

    /** A copy, sampled prose, and JSON under a schema. Log probabilities are compared too. */
    private static List<String> chats(Streams api) throws Exception {
        var said = new ArrayList<String>();
        for (String ask :
                List.of("Rename total to result:\n" + FILE, "Why is the sky blue?", "Describe Oslo in JSON.")) {
            ObjectNode body = Checkout.JSON
                    .createObjectNode()
                    .put("max_tokens", 32)
                    .put("seed", 1)
                    .put("logprobs", true)
                    .put("temperature", ask.contains(FILE) ? 0 : 0.7);
            body.putArray("messages").addObject().put("role", "user").put("content", ask);
            if (ask.contains("JSON")) {
                body.set("response_format", Checkout.JSON.readTree("""
                    {"type": "json_schema", "json_schema": {"name": "city", "schema": {"type": "object",
                     "properties": {"name_of_the_city": {"type": "string"}}, "required": ["name_of_the_city"]}}}"""));
            }
            said.add(Checkout.JSON
                    .readTree(String.join("", api.chat(body.toString(), Integer.MAX_VALUE)))
                    .required("choices")
                    .toString());
        }
        return said;
    }

    private static Path converted(String type) throws IOException {
        PublishedModels.require(PublishedModels.SMOL + ":" + type);
        return Models.resolve(PublishedModels.SMOL + ":" + type, Environment.ofProcess());
    }
}
