package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;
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

        try (var program = new Program(directory)) {
            var plain = start(program, "plain", "up", large.toString(), Program.WITHOUT_DRAFTS);
            List<String> chats;
            List<String> story;
            try (var api = new Streams(JoinIT.api(plain), TOKENS)) {
                api.awaitHealth();
                chats = chats(api);
                story = api.begin(1).texts();
                assertEquals(0, api.counter("shoal_drafted_tokens_total"));
            }
            plain.kill();

            var desk = start(
                    program,
                    "desk",
                    "up",
                    large.toString(),
                    "--set=coordinator.nodes=2",
                    "--set=coordinator.groups=never");
            var laptop = start(
                    program,
                    "laptop",
                    "join",
                    JoinIT.code(desk.awaitLine("others join with:  shoal join sh1-")),
                    "--no-standby");
            try (var api = new Streams(JoinIT.api(desk), TOKENS)) {
                api.awaitSwarm(swarm -> Streams.in(swarm, "serving").size() == 2);
                // The bundled model is smaller still, but has another vocabulary.
                command(program, "pull", Program.MODEL.toString(), small.toString());
                assertTrue(
                        desk.awaitLog(" drafts for ").toLowerCase(Locale.ROOT).contains("q4_0"), desk::said);
                assertEquals(chats, chats(api));
                assertTrue(api.counter("shoal_accepted_tokens_total") > 0);

                Streams.UnderWay answer = api.begin(1);
                answer.awaitAll();
                laptop.kill();
                assertEquals(story, answer.texts());
                assertTrue(
                        answer.told().getFirst().last().at("/shoal/recoveries").asInt() > 0, desk::said);

                command(program, "rm", small.getFileName().toString());
                desk.awaitLog(" drafts no more");
            }
        }
    }

    /** A copy, sampled prose, and JSON under a schema. Log probabilities are compared too. */
    private static List<String> chats(Streams api) throws Exception {
        var said = new ArrayList<String>();
        for (String ask :
                List.of("Rename total to result:\n" + FILE, "Why is the sky blue?", "Describe Oslo in JSON.")) {
            ObjectNode body = Program.JSON
                    .createObjectNode()
                    .put("max_tokens", 32)
                    .put("seed", 1)
                    .put("logprobs", true)
                    .put("temperature", ask.contains(FILE) ? 0 : 0.7);
            body.putArray("messages").addObject().put("role", "user").put("content", ask);
            if (ask.contains("JSON")) {
                body.set("response_format", Program.JSON.readTree("""
                    {"type": "json_schema", "json_schema": {"name": "city", "schema": {"type": "object",
                     "properties": {"name_of_the_city": {"type": "string"}}, "required": ["name_of_the_city"]}}}"""));
            }
            said.add(Program.JSON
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

    private Program.Running start(Program program, String name, String... words) {
        return program.start(
                name,
                with(
                        words,
                        store(name),
                        "--name=" + name,
                        "--port=0",
                        "--listen-addr=127.0.0.1",
                        "--log-level=info",
                        "--set=compute.threads=1",
                        "--set=compute.device=cpu"));
    }

    private void command(Program program, String... words) {
        Program.Running command = program.run("command", with(words, store("desk")));
        assertEquals(0, command.awaitExit(), command::said);
    }

    private String store(String name) {
        return "--store=" + directory.resolve("stores").resolve(name);
    }

    private static String[] with(String[] words, String... more) {
        return Stream.concat(Stream.of(words), Stream.of(more)).toArray(String[]::new);
    }
}
