package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.verticles.cli.Endings.assertEnds;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.client.AdminClient;
import shoal.verticles.order.Order;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A swarm's life through {@code up} and {@code join}, each machine a process in a folder of its own. */
final class JoinIT {
    private static final int TOKENS = 300;

    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void begin() {
        testbed = Checkout.processes(directory).withOptions("--set=coordinator.warmUpSeconds=0");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private static List<String> names(JsonNode swarm, String state) {
        return swarm.path("nodes")
                .valueStream()
                .filter(node -> node.path("state").asString().equals(state))
                .map(node -> node.path("name").asString())
                .sorted()
                .toList();
    }

    /** Name, system prompt, chat template and parameters together make this answer. */
    private static void assertPresetApplies(Computer machine) throws Exception {
        String chat = "{\"model\":\"teller:1m\",\"messages\":[{\"role\":\"user\",\"content\":\" a time\"}]}";
        JsonNode answer = ask(machine, "/chat/completions", chat);
        JsonNode plain = ask(
                machine,
                "/completions",
                "{\"model\":\"teller-1m.gguf\",\"prompt\":\"Once upon a time\",\"temperature\":0,\"max_tokens\":6}");
        assertEquals("teller:1m", answer.path("model").asString(""), answer::toString);
        assertEquals(
                plain.at("/choices/0/text").asString().strip(),
                answer.at("/choices/0/message/content").asString().strip());
        assertEquals(plain.at("/usage/total_tokens"), answer.at("/usage/total_tokens"));
    }

    private static JsonNode ask(Computer machine, String path, String body) {
        return Checkout.JSON.readTree(
                machine.request("POST", "/v1" + path, body).body());
    }

    @Test
    @Tag("promise")
    void answersSurviveARemovalAndTheOwnersDeath() throws Exception {
        OllamaFolder.add(
                directory.resolve("ollama"),
                "teller/1m",
                Map.of("system", "Once upon", "params", "{\"temperature\":0,\"num_predict\":6}"));
        testbed.variable("OLLAMA_MODELS", directory.resolve("ollama").toString());
        Path template = Files.writeString(
                directory.resolve("chat.jinja"), "{{ bos_token }}{% for m in messages %}{{ m.content }}{% endfor %}");
        var kitchen = testbed.on("kitchen")
                .up(
                        "teller:1m",
                        Checkout.WITHOUT_DRAFTS,
                        "--chat-template",
                        template.toString(),
                        "--set",
                        "coordinator.nodes=2",
                        "--log-level",
                        "debug");
        String code = kitchen.firstInvitation();
        kitchen.awaitLine("Its holder may come to see all text, by standing by or coordinating");
        var attic = testbed.on("attic").join(code, "--log-level", "debug");
        assertTrue(
                attic.machine().awaitLine("page and API").startsWith("joined \"kitchen\": "),
                attic.machine().out());
        kitchen.awaitLine("attic (layers ");

        try (var atKitchen = new Streams(kitchen.api(), TOKENS);
                var atAttic = new Streams(attic.api(), TOKENS)) {
            List<String> expected = atKitchen.begin(2).texts();
            atAttic.awaitSwarm(swarm -> names(swarm, "serving").equals(List.of("attic", "kitchen")));
            assertEquals(expected, atAttic.begin(2).texts());
            assertPresetApplies(attic);
            String status = attic.attempt("status", "--details").out();
            assertTrue(
                    status.matches(
                            "(?s).*attic +serving +layers \\d.*attic +\\w{8} +standby(, copy \\d+ %)? +this machine.*attic – kitchen +direct .*"),
                    status);

            try (var orders =
                    new AdminClient(Environment.ofProcess(), kitchen.home.resolve("models_cache/up"), "a test")) {
                orders.give(new Order.Status());
                // One answer takes less than a second, and some must still run at the removal.
                Streams.UnderWay answers = atKitchen.begin(32);
                assertTrue(answers.heard().tryAcquire(2, TimeUnit.MINUTES), "no answer begins");
                orders.give(new Order.Remove("attic"));
                assertEquals(expected, answers.texts().subList(0, 2));
                List<JsonNode> runs = answers.told().stream()
                        .map(told -> told.last().path("shoal"))
                        .toList();
                assertTrue(runs.stream().allMatch(run -> run.path("exact").asBoolean()), runs::toString);
                assertTrue(runs.stream().anyMatch(run -> run.path("recoveries").asInt() > 0), runs::toString);
                assertTrue(
                        Pattern.compile("which ran layers [^\n]*, is lost: it was removed from the swarm")
                                .matcher(kitchen.machine().output())
                                .find(),
                        kitchen::said);
            }
            assertEnds(attic.machine(), 1, "the owner of \"kitchen\" has removed this machine");
            assertEnds(testbed.on("attic").join(code).machine(), 1, "shoal: the invitation was withdrawn");

            var cellar = testbed.on("cellar").join(kitchen.invitation(), "--log-level", "info");
            kitchen.awaitLine("cellar joined: it computes, and copies the models to stand by");
            try (var atCellar = new Streams(cellar.api(), TOKENS)) {
                atCellar.awaitSwarm(swarm -> swarm.path("nodes")
                        .valueStream()
                        .anyMatch(node -> node.path("name").asString().equals("cellar")));
                cellar.awaitLine("the whole model is here");
                cellar.awaitLog("stands by for ");
                kitchen.crash();
                assertEquals(expected, atCellar.begin(2).texts());
                assertPresetApplies(cellar);
            }
        }

        String secret = code.substring(24, 38); // These characters lie within the ticket.
        for (Run each : testbed.running()) {
            assertEquals(
                    List.of(),
                    each.errors().stream().filter(line -> line.contains(secret)).toList());
        }
    }

    @Test
    @Tag("deep")
    @Tag("members")
    void upListensOnOneAddressOfANetwork() throws Exception {
        List<String> up =
                Checkout.command("up", Checkout.MODEL.toString(), "--listen-addr", "10.88.0.1", "--no-port-mapping");
        testbed.on("one address")
                .launch(BrowserPrograms.offline(up.toArray(String[]::new)))
                .awaitLine("ready on this machine");
    }
}
