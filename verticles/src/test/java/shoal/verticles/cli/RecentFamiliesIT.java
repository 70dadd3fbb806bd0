package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.model.ModelFile;
import shoal.bridge.model.arch.Architectures;
import shoal.codec.wire.Frame;
import shoal.codec.wire.Sampling;
import shoal.verticles.TinyModels;
import shoal.verticles.client.GenerateClient;
import tools.jackson.databind.JsonNode;

/** Models with recurrent states, sliding windows, wide rows and draft blocks, on nodes in processes of their own. */
@Tag("slow")
final class RecentFamiliesIT {
    private static final int STREAMS = 3;
    private static final int TOKENS = 2000;

    /** Each event has three lines. After so many, the answers are well past their first checkpoint. */
    private static final int LINES_BEFORE_A_LOSS = 3 * STREAMS * 400;

    @TempDir
    private Path directory;

    private final Map<String, Program.Running> nodes = new HashMap<>();
    private Program program;
    private String bootstrap;

    @BeforeEach
    void open() {
        program = new Program(directory);
    }

    @AfterEach
    void close() {
        program.close();
    }

    @Test
    void answersSurviveTwoStagesAtOnceAMoveAndTheirCoordinator() throws Exception {
        start(program.seeds(TinyModels.file("qwen35-nextn"), 3), 6);
        Program.Running first = coordinator("first", "coordinator.model=null");
        first.awaitEvent("swarm_ready");
        Program.Running second = coordinator("second", "coordinator.standby=true");
        second.awaitLog("stands by for coordinator");
        try (var streams = streams(first);
                var successor = streams(second)) {
            List<String> undisturbed = streams.begin(STREAMS).texts();
            assertTrue(streams.counter("shoal_drafted_tokens_total") > 0);

            JsonNode swarm =
                    streams.awaitSwarm(now -> Streams.in(now, "standby").size() >= 3);
            Streams.UnderWay answers = underWay(streams);
            Streams.in(swarm, "serving")
                    .subList(0, 2)
                    .forEach(id -> nodes.get(id).process.destroyForcibly());
            assertRecovered(undisturbed, answers.told(), first);
            assertTrue(streams.counter("shoal_copied_positions_total") >= 256, first::said);

            String leaving = Streams.in(streams.swarm(), "serving").getFirst();
            answers = underWay(streams);
            nodes.get(leaving).process.toHandle().destroy();
            assertRecovered(undisturbed, answers.told(), first);

            answers = underWay(streams);
            first.kill();
            assertRecovered(undisturbed, successor.goOn(answers), second);
        }
    }

    /** Each layer is a stage, so every cut is made, and two of them lie between nodes. */
    @Test
    void everyFamilyGivesTheTokensOfLlamaCpp() throws Exception {
        JsonNode models = Program.JSON
                .readTree(TinyModels.file("qwen35").resolveSibling("references.json"))
                .path("models");
        for (JsonNode model : models) {
            Path path = TinyModels.file(model.path("name").asString());
            try (ModelFile file = ModelFile.open(path)) {
                program.seeds(path, Architectures.config(file.header()).layers());
            }
        }
        start(directory.resolve("seeds"), 3);
        for (JsonNode model : models) {
            String name = model.path("name").asString();
            Program.Running coordinator = coordinator(name, "coordinator.model=" + name);
            coordinator.awaitEvent("swarm_ready");
            try (var client = new GenerateClient(null, "test")) {
                for (JsonNode prompt : model.path("prompts")) {
                    List<Integer> expected = prompt.at("/exact/greedy")
                            .valueStream()
                            .map(JsonNode::asInt)
                            .toList();
                    var wish = new Frame.Generate(
                            prompt.path("prompt").asString(), Math.max(1, expected.size()), Sampling.GREEDY);
                    List<Integer> said = client.generate(List.of(coordinator.awaitReady()), wish, _ -> {})
                            .tokens();
                    assertEquals(expected, said.stream().limit(expected.size()).toList(), name);
                }
            }
            coordinator.closeInput();
            coordinator.awaitExit();
        }
    }

    private void start(Path seeds, int count) {
        bootstrap = program.role("rendezvous", "rendezvous", "--port", "0", "--seed-dir", seeds.toString())
                .awaitReady()
                .toString();
        for (int i = 0; i < count; i++) {
            var node = program.role("node" + i, "node", "--port", "0", "--bootstrap", bootstrap);
            nodes.put(node.awaitEvent("ready").path("id").asString(), node);
        }
    }

    private Program.Running coordinator(String name, String setting) {
        int awaited = setting.contains("standby") ? 1 : nodes.size();
        return program.role(
                name,
                "coordinator",
                "--port",
                "0",
                "--bootstrap",
                bootstrap,
                "--set",
                "coordinator.nodes=" + awaited,
                "--set",
                setting);
    }

    private static Streams streams(Program.Running coordinator) {
        return new Streams(coordinator.awaitEvent("ready").path("api").asString(), TOKENS, true);
    }

    private static Streams.UnderWay underWay(Streams streams) throws InterruptedException {
        Streams.UnderWay answers = streams.begin(STREAMS);
        answers.awaitAll(LINES_BEFORE_A_LOSS);
        return answers;
    }

    private static void assertRecovered(
            List<String> undisturbed, List<Streams.Told> told, Program.Running coordinator) {
        assertEquals(undisturbed, told.stream().map(Streams.Told::text).toList(), coordinator::said);
        assertTrue(
                told.stream()
                        .anyMatch(each -> each.last().at("/shoal/recoveries").asInt() > 0),
                coordinator::said);
    }
}
