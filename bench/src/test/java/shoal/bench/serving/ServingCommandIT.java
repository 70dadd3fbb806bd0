package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A stage of a tiny swarm is killed once, and its answer is the undisturbed one. Times are not looked at. */
@Tag("deep")
@Tag("serving-bench")
class ServingCommandIT {
    @TempDir
    Path folder;

    @Test
    void aStageIsKilledAndNothingIsLost() throws Exception {
        Path report = folder.resolve("report.json");
        Path model = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        int exitCode = new CommandLine(new ServingCommand())
                .execute(
                        "--model",
                        model.toString(),
                        "--parts",
                        "kill",
                        "--kills",
                        "1",
                        "--streams",
                        "2",
                        "--tokens",
                        "60",
                        "--report",
                        report.toString());
        assertEquals(0, exitCode);
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(
                "0, 0, 0",
                json.path("settings")
                        .path("tokens lost, doubled, different (a spare takes over)")
                        .asString(),
                json::toString);
        assertEquals(1, json.path("rows").get(0).path("kills").asInt(), json::toString);
        assertTrue(json.path("rows").get(0).path("ms").asDouble() > 0, json::toString);
    }

    @Test
    void fairnessMeasuresAnswersBesideALongPromptAndItsNextTurn() throws Exception {
        Path model = folder.resolve("long.gguf");
        var recipe = new Recipe("long", Recipe.Family.LLAMA, 2, 64, 2, 1, 32, 256, 1024, 32_768, 1e6f, 0, 0, 0, true);
        RandomModel.write(recipe, FileType.Q8_0, false, 1, model, _ -> {});
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new ServingCommand())
                        .execute(
                                "--model=" + model,
                                "--parts=fairness",
                                "--nodes=2",
                                "--tokens=16",
                                "--report=" + report));
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(2, json.path("ratios").size(), json::toString);
        JsonNode second = json.path("rows")
                .valueStream()
                .filter(row -> row.path("what").asString().equals("second turn"))
                .findFirst()
                .orElseThrow();
        assertTrue(second.path("cached").asInt() >= 30_000, json::toString);
    }

    @Test
    void twoNodesAsShippedAreComparedWithTheEngineAndWithOneNode() throws Exception {
        Path report = folder.resolve("report.json");
        Path model = Path.of(
                System.getProperty("shoal.repository"), "verticles/src/main/resources/models/stories-q8_0.gguf");
        assertEquals(
                0,
                new CommandLine(new ServingCommand())
                        .execute(
                                "--model=" + model,
                                "--parts=shipped",
                                "--tokens=8",
                                "--rounds=1",
                                "--report=" + report));
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(3, json.path("ratios").size(), json::toString);
        for (int i = 0; i < 3; i++) {
            double ours = json.path("rows").get(2 * i).path("tokens/s").asDouble();
            double theirs = json.path("rows").get(2 * i + 1).path("tokens/s").asDouble();
            assertTrue(ours > 0 && theirs > 0, json::toString);
            assertEquals(ours / theirs, json.path("ratios").get(i).path("value").asDouble(), 1e-9);
        }
    }

    @Test
    void guessesCrossADistanceAndLeaveTheTextAlone() throws Exception {
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new ServingCommand())
                        .execute("--parts=distance", "--tokens=8", "--rounds=1", "--report=" + report));
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(2, json.path("rows").size(), json::toString);
        assertTrue(json.at("/ratios/1/value").asDouble() > 0, json::toString);
        assertTrue(json.path("rows").get(1).path("tokens/s").asDouble() > 0, json::toString);
    }

    @Test
    void aSideThatFailsLeavesTheOthersTheirRows() throws Exception {
        Path report = folder.resolve("report.json");
        assertEquals(
                0,
                new CommandLine(new ServingCommand())
                        .execute(
                                "--parts=drafts",
                                "--model=" + DraftModels.bundled(),
                                "--kinds=json",
                                "--sides=ollama,useless",
                                "--ollama=" + folder.resolve("none"),
                                "--tokens=16",
                                "--prompts=2",
                                "--report=" + report));
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(
                List.of("json at 0.0, plain", "json at 0.7, plain", "json at 0.0, useless"),
                json.path("rows").findValuesAsString("what"));
        assertTrue(json.at("/ratios/0/value").asDouble() > 0, json::toString);
        assertTrue(json.at("/notes/0").asString().startsWith("ollama failed"), json::toString);
    }
}
