package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.environment.Environment;
import shoal.verticles.machine.Orders;
import shoal.verticles.order.Order;
import tools.jackson.databind.JsonNode;

/** A swarm's life through {@code up} and {@code join}, each machine a process in a folder of its own. */
final class JoinIT {
    private static final int TOKENS = 300;

    @TempDir
    private Path directory;

    private Program program;

    @BeforeEach
    void begin() {
        program = new Program(directory);
    }

    @AfterEach
    void end() {
        program.close();
    }

    private Program.Running start(String name, String... words) {
        var all = new ArrayList<>(List.of(words));
        all.addAll(List.of(
                "--name", name, "--port", "0", "--listen-addr", "127.0.0.1", "--set", "coordinator.warmUpSeconds=0"));
        return program.start(name, all.toArray(String[]::new));
    }

    static String code(String line) {
        return line.replaceFirst(".*(sh1-[a-z0-9-]+).*", "$1");
    }

    static String api(Program.Running machine) {
        return machine.awaitLine("page and API").replaceFirst(".* http", "http") + "/v1";
    }

    private static void assertEnds(Program.Running run, int exitCode, String message) {
        assertEquals(exitCode, run.awaitExit(), run.said());
        assertTrue(run.said().contains(message), run.said());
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
    private static void assertPresetApplies(Program.Running machine) throws Exception {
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

    private static JsonNode ask(Program.Running machine, String path, String body) throws Exception {
        try (var http = HttpClient.newHttpClient()) {
            return Streams.JSON.readTree(http.send(
                            HttpRequest.newBuilder(URI.create(api(machine) + path))
                                    .header("Content-Type", "application/json")
                                    .POST(HttpRequest.BodyPublishers.ofString(body))
                                    .build(),
                            HttpResponse.BodyHandlers.ofString())
                    .body());
        }
    }

    @Test
    @Tag("promise")
    void answersSurviveARemovalAndTheOwnersDeath() throws Exception {
        OllamaFolder.add(
                directory.resolve("ollama"),
                "teller/1m",
                Map.of("system", "Once upon", "params", "{\"temperature\":0,\"num_predict\":6}"));
        program.environment("OLLAMA_MODELS", directory.resolve("ollama").toString());
        Path template = Files.writeString(
                directory.resolve("chat.jinja"), "{{ bos_token }}{% for m in messages %}{{ m.content }}{% endfor %}");
        var kitchen = start(
                "kitchen",
                "up",
                "teller:1m",
                Program.WITHOUT_DRAFTS,
                "--chat-template",
                template.toString(),
                "--set",
                "coordinator.nodes=2",
                "--log-level",
                "debug");
        String code = code(kitchen.awaitLine("others join with:  shoal join sh1-"));
        kitchen.awaitLine("Its holder may come to see all text, by standing by or coordinating");
        var attic = start("attic", "join", code, "--log-level", "debug");
        assertTrue(attic.awaitLine("page and API").startsWith("joined \"kitchen\": "), attic.out());
        kitchen.awaitLine("attic (layers ");

        try (var atKitchen = new Streams(api(kitchen), TOKENS);
                var atAttic = new Streams(api(attic), TOKENS)) {
            List<String> expected = atKitchen.begin(2).texts();
            atAttic.awaitSwarm(swarm -> names(swarm, "serving").equals(List.of("attic", "kitchen")));
            assertEquals(expected, atAttic.begin(2).texts());
            assertPresetApplies(attic);
            String status = program.run("attic", "status").out();
            assertTrue(
                    status.matches(
                            "(?s).*attic +serving +layers \\d.*attic +\\w{8} +standby +this machine.*attic – kitchen +direct .*"),
                    status);

            try (var orders = new Orders(Environment.ofProcess(), kitchen.home.resolve("models_cache/up"), "a test")) {
                orders.give(new Order.Status());
                Streams.UnderWay answers = atKitchen.begin(2);
                answers.awaitAll();
                orders.give(new Order.Remove("attic"));
                assertEquals(expected, answers.texts());
                JsonNode run = answers.told().getFirst().last().path("shoal");
                assertTrue(
                        run.path("recoveries").asInt() > 0 && run.path("exact").asBoolean(), run::toString);
            }
            assertEnds(attic, 1, "the owner of \"kitchen\" has removed this machine");
            assertEnds(start("attic", "join", code), 1, "shoal: the invitation was withdrawn");

            var cellar = start(
                    "cellar", "join", code(program.run("kitchen", "invite").out()), "--log-level", "info");
            kitchen.awaitLine("cellar joined: it computes and stands by");
            try (var atCellar = new Streams(api(cellar), TOKENS)) {
                atCellar.awaitSwarm(swarm -> swarm.path("nodes")
                        .valueStream()
                        .anyMatch(node -> node.path("name").asString().equals("cellar")));
                cellar.awaitLine("the whole model is here");
                cellar.awaitLog("stands by for ");
                kitchen.kill();
                assertEquals(expected, atCellar.begin(2).texts());
                assertPresetApplies(cellar);
            }
        }

        String secret = code.substring(24, 38); // These characters lie within the ticket.
        for (Program.Running each : program.running()) {
            assertEquals(
                    List.of(),
                    each.errors().stream().filter(line -> line.contains(secret)).toList());
        }
    }

    @Test
    @Tag("deep")
    @Tag("members")
    void aSwarmGoesOnAsItWas() throws Exception {
        Path second = Files.copy(Program.MODEL, directory.resolve("tales.gguf"));
        Files.write(second, new byte[32], StandardOpenOption.APPEND);
        var kitchen = start("kitchen", "up", Program.MODEL.toString(), second.toString(), "--private");
        kitchen.awaitLine("tales.gguf is ready on this machine alone");
        try (var api = new Streams(api(kitchen), 5, false, "tales.gguf")) {
            assertFalse(api.begin(1).texts().getFirst().isEmpty());
        }
        String once = program.run("kitchen", "invite", "--right", "ask", "--uses", "1", "--json")
                .json()
                .path("code")
                .asString();
        String brief = code(program.run("kitchen", "invite", "--expires", "1s").out());
        var porch = start("porch", "join", once);
        porch.awaitLine("this machine may ask the model");
        var shelf = start(
                "shelf",
                "join",
                code(program.run("kitchen", "invite", "--right", "files").out()));
        shelf.awaitLine("the whole model is here");
        assertFalse(shelf.out().contains("page and API"), shelf.out());
        assertEnds(start("late", "join", once), 1, "used up: it was for one machine");
        assertEnds(start("late", "join", brief), 1, "the invitation expired at");
        assertEnds(program.run("porch", "invite"), 1, "only the owner of \"kitchen\" can do that");
        assertEnds(program.run("kitchen", "remove", "nobody"), 1, "no member is called 'nobody'");
        assertEnds(program.run("kitchen", "leave"), 1, "owns \"kitchen\" and cannot leave");

        List<String> expected;
        try (var api = new Streams(api(porch), 20)) {
            expected = api.begin(1).texts();
        }
        assertGivesItsPageTheModel(porch);
        porch.kill();
        shelf.kill();
        assertEnds(program.run("kitchen", "remove", "shelf"), 0, "shelf is removed");
        String leaked = code(program.run("kitchen", "invite").out());
        JsonNode blind =
                program.run("kitchen", "invite", "--no-standby", "--json").json();
        assertEnds(program.run("kitchen", "invite", "--withdraw", leaked), 0, "withdrawn: ");
        assertEnds(start("late", "join", leaked), 1, "the invitation was withdrawn");
        kitchen.kill();
        String listed = program.run("kitchen", "invite", "--list").out();
        assertTrue(
                listed.matches("(?s)ID.* ask +1/1 +used up +porch\\R"
                        + blind.path("id").asString() + " +compute, no standby +0/10 +2[34] h left"),
                listed);
        assertEnds(
                program.run("kitchen", "invite", "--withdraw", "all"),
                0,
                blind.path("id").asString());
        assertEnds(
                start("porch", "up", Program.MODEL.toString(), "--store", "models_cache/join"),
                2,
                "a swarm has one owner");

        kitchen = start("kitchen", "up");
        kitchen.awaitLine("starting \"kitchen\", a private swarm");
        kitchen.awaitLine("ready on ");
        assertEnds(start("late", "join", blind.path("code").asString()), 1, "the invitation was withdrawn");
        porch = start("porch", "join");
        try (var api = new Streams(api(porch), 20)) {
            assertEquals(expected, api.begin(1).texts());
        }
        assertEnds(start("shelf", "join"), 1, "has removed this machine");
        assertEnds(program.run("porch", "leave"), 0, "This machine has left \"kitchen\"");
        assertEnds(porch, 0, "left \"kitchen\"");
        assertEquals(1, program.run("kitchen", "members", "--json").json().size());
    }

    @Test
    @Tag("deep")
    @Tag("members")
    void upListensOnOneAddressOfANetwork() throws Exception {
        List<String> up =
                Program.command("up", Program.MODEL.toString(), "--listen-addr", "10.88.0.1", "--no-port-mapping");
        program.launch("one address", BrowserPrograms.offline(up.toArray(String[]::new)))
                .awaitLine("ready on this machine");
    }

    /** A machine that only asks has no piece, and gets them from the others. */
    private static void assertGivesItsPageTheModel(Program.Running machine) throws IOException {
        try (InputStream models = URI.create(api(machine) + "/models").toURL().openStream()) {
            String digest =
                    Program.JSON.readTree(models).at("/data/0/meta/digest").asString();
            try (InputStream file = URI.create(api(machine) + "/shoal/copies/" + digest + "/file")
                    .toURL()
                    .openStream()) {
                assertArrayEquals(Files.readAllBytes(Program.MODEL), file.readAllBytes());
            }
        }
    }
}
