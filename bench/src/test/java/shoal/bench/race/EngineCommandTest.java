package shoal.bench.race;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import picocli.CommandLine;
import shoal.bench.report.Machine;
import shoal.bench.report.Report;
import shoal.codec.gguf.TensorInfo;
import shoal.engine.make.FileType;
import shoal.engine.model.ModelFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** The race runs on a tiny model against two scripted peers, one of which crashes. Times are not looked at. */
class EngineCommandTest {
    @TempDir
    Path folder;

    @Test
    void readsBothFormsOfTheOtherProgramsOutput() throws IOException {
        // llama.cpp prints strings for some numbers' neighbours, ik_llama.cpp prints lines around the array.
        String theirs = """
                [ {"n_prompt": 512, "n_gen": 0, "n_depth": 0, "avg_ts": 51.25, "samples_ts": [ 51.25 ]},
                  {"n_prompt": 0, "n_gen": 64, "n_depth": 0, "avg_ts": 7.5, "samples_ts": [ 7.5 ]} ]
                """;
        assertEquals(new LlamaBench.Rates(51.25, 7.5, 0), rates(theirs));
        assertEquals(new LlamaBench.Rates(51.25, 7.5, 0), rates("warming up\n" + theirs + "build: 1234\n"));
        assertEquals(
                new LlamaBench.Rates(Double.NaN, 7.5, LlamaBench.NO_DEPTH),
                rates("[{\"n_prompt\":0,\"n_gen\":8,\"avg_ts\":7.5}]"));
        assertThrows(IOException.class, () -> rates("error: no model"));
    }

    private static LlamaBench.Rates rates(String printed) throws IOException {
        return LlamaBench.rates(LlamaBench.array(printed));
    }

    @Test
    @DisabledOnOs(OS.WINDOWS)
    @Tag("deep")
    @Tag("benches")
    void timesStepsBesideThePeersThatTookEachSize() throws Exception {
        String one = "{\"n_prompt\":1,\"avg_ts\":10}";
        Path good = script(
                "good", "case \"$*\" in *'-p 1,4 -n 0'*) echo '[" + one + ",{\"n_prompt\":4,\"avg_ts\":20}]';; esac");
        Path file = folder.resolve("report.json");
        String options = "--like llama-tiny --types Q8_0 --threads 1 --steps 4 --rounds 1 --cache " + folder
                + " --report " + file + " --peer " + good + " --peer deaf=" + script("deaf", "echo '[" + one + "]'");
        assertEquals(0, new CommandLine(new EngineCommand()).execute(options.split(" ")));
        JsonNode json = JsonMapper.shared().readTree(Files.readString(file));
        double millis = json.at("/rows/1/ms").asDouble();
        assertEquals(
                millis / json.at("/rows/0/ms").asDouble(),
                json.at("/rows/1/over one token's").asDouble(),
                1e-6);
        assertEquals(200 / millis, json.at("/ratios/1/value").asDouble(), 1e-6);
        assertTrue(json.get("notes").toString().contains("deaf printed no rate"), json::toString);
    }

    @Test
    void ratiosAreMediansOfPairsInOneRound() {
        assertEquals(
                2, EngineRace.ratio(List.of(4.0, 9.0, 2.0), List.of(List.of(2.0, 3.0, 1.0), List.of(1.0, 1.0, 1.0))));
        assertEquals(4, EngineRace.ratio(List.of(4.0), List.of(List.of(Double.NaN), List.of(1.0))));
        assertTrue(Double.isNaN(EngineRace.ratio(List.of(4.0), List.of())));
        assertEquals(2.5, EngineRace.median(List.of(1.0, 4.0, 2.0, 3.0)));
    }

    @Test
    @DisabledOnOs(OS.WINDOWS)
    @Tag("deep")
    @Tag("benches")
    void racesOnATinyModel() throws Exception {
        Path good = script(
                "good",
                "echo '[{\"n_prompt\":8,\"n_gen\":0,\"avg_ts\":100},{\"n_prompt\":0,\"n_gen\":4,\"avg_ts\":10}]'");
        Path bad = script("bad", "echo boom >&2; exit 3");
        Path report = folder.resolve("report.json");
        int exitCode = new CommandLine(new EngineCommand())
                .execute(("--like llama-tiny --types Q8_0 --threads 1 --kernels vector,scalar --prompt 8 --generate 4"
                                + " --rounds 2 --no-memory --json --cache " + folder + " --peer good=" + good
                                + " --peer bad=" + bad + " --report " + report)
                        .split(" "));
        assertEquals(0, exitCode);
        JsonNode json = JsonMapper.shared().readTree(Files.readString(report));
        assertEquals(4, json.get("rows").size(), json.toString());
        assertTrue(json.get("rows").get(0).get("engine").asString().startsWith("shoal vector"), json.toString());
        assertEquals("good", json.get("rows").get(2).get("engine").asString());
        assertTrue(json.get("rows").get(0).get("generated tokens/s").asDouble() > 0);
        assertEquals(5, json.get("ratios").size(), json.toString());
        assertTrue(json.get("notes").get(0).asString().contains("bad failed: bad ended with 3: boom"), json.toString());
        assertTrue(json.get("rivalFailed").asBoolean());

        Path better = script(
                "better",
                "echo '[{\"n_prompt\":8,\"n_gen\":0,\"avg_ts\":1e9},{\"n_prompt\":0,\"n_gen\":4,\"avg_ts\":1e9}]'");
        String options = "--threads 1 --kernels vector --prompt 8 --generate 4 --rounds 1 --no-memory --json";
        String files = " --model " + folder.resolve("llama-tiny-Q8_0.gguf") + " --report " + report + " --peer better="
                + better + " --peer llama.cpp=" + good;
        var ofFile = new CommandLine(new EngineCommand());
        assertEquals(0, ofFile.execute((options + files).split(" ")), "a file is taken as it is named");
        JsonNode prompts = JsonMapper.shared()
                .readTree(Files.readString(report))
                .get("ratios")
                .get(0);
        assertTrue(prompts.get("what").asString().endsWith("over llama.cpp: prompt"), prompts.toString());
        assertTrue(prompts.get("value").asDouble() > 1e-3, "not over the faster one: " + prompts);
    }

    @Test
    @Tag("deep")
    @Tag("benches")
    @DisabledOnOs(OS.WINDOWS)
    void timesAtDepthOnlyThePeersThatWentThere() throws Exception {
        String prints = "echo '[{\"n_prompt\":8,\"avg_ts\":1},{\"n_gen\":4,%s\"avg_ts\":%d}]'";
        String shallow = prints.formatted("\"n_depth\":0,", 10);
        Path deep = script(
                "deep",
                "case \"$*\" in *'-d 40'*) " + prints.formatted("\"n_depth\":40,", 7) + ";; *) " + shallow + ";; esac");
        String behind = "echo '[{\"n_prompt\":40,\"n_gen\":4,\"avg_ts\":5}]'";
        Path ik = script(
                "ik", "case \"$*\" in *'-gp 40,4'*) " + behind + ";; *) " + prints.formatted("", 10) + ";; esac");
        Path file = folder.resolve("report.json");
        String options =
                "--like llama-tiny,gemma3-tiny --types Q8_0 --prompt 8 --generate 4 --depth 40 --rounds 1 --no-memory"
                        + " --cache " + folder + " --report " + file + " --peer deep=" + deep
                        + " --peer ik=" + ik + " --peer deaf="
                        + script("deaf", shallow);
        assertEquals(0, new CommandLine(new EngineCommand()).execute(options.split(" ")));
        JsonNode json = JsonMapper.shared().readTree(Files.readString(file));
        JsonNode rows = json.get("rows");
        assertEquals("gemma3-tiny Q8_0", rows.get(4).get("model").asString());
        assertEquals(
                rows.get(0).get("at depth").asDouble() / 7,
                json.get("ratios").get(2).get("value").asDouble(),
                1e-6);
        assertEquals(
                rows.get(0).get("at depth").asDouble() / 5,
                rows.get(2).get("lead: generation at depth").asDouble(),
                1e-6);
        for (String cell : List.of("of read bandwidth", "read GB/s", "from the cache")) {
            assertTrue(rows.get(0).get(cell).asDouble() > 0, rows::toString);
        }
        String notes = json.get("notes").toString();
        for (String note : List.of("deaf failed", "generation at depth in 2 race(s): ")) {
            assertTrue(notes.contains(note), notes);
        }
    }

    @Test
    @Tag("deep")
    @Tag("benches")
    @DisabledOnOs(OS.WINDOWS)
    void timesPromptsAtDepthWithEachCacheAndAPeersOwnOptions() throws Exception {
        Path ik = script("ik", "echo '[{\"n_prompt\":8,\"avg_ts\":1},{\"n_gen\":4,\"avg_ts\":1}]'");
        script(
                "llama-sweep-bench",
                "case \"$*\" in *'-ctk q8_0') printf '| 8 | 4 | %s | 0.1 | %s | 0.2 | 3.00 |\\n' 1088 9.00 1096 2.00 >&2;; esac");
        Path file = folder.resolve("report.json");
        var options = new ArrayList<>(
                List.of(("--like llama-tiny --types Q8_0 --prompt 8 --generate 4 --depth 1100 --rounds 1"
                                + " --no-memory --cache-types int8,f16 --cache " + folder + " --report " + file
                                + " --peer ik=" + ik)
                        .split(" ")));
        options.add("--options-of=ik=-ctk q8_0");
        assertEquals(0, new CommandLine(new EngineCommand()).execute(options.toArray(String[]::new)));
        JsonNode rows = JsonMapper.shared().readTree(Files.readString(file)).get("rows");
        assertTrue(rows.at("/0/engine").asString().endsWith(" int8"), rows::toString);
        assertEquals(
                rows.at("/0/prompt at depth").asDouble() / 2,
                rows.at("/2/lead: prompt at depth").asDouble(),
                1e-6);
        assertEquals(3, rows.at("/2/at depth").asDouble());
    }

    @Test
    void callsNoAimReachedOnceARivalFailed() {
        var report =
                new Report("engine", Machine.described()).ratio("high", 2, 1.5).ratio("low", 1, 1.5);
        assertTrue(report.toText().contains(": reached"));
        String text = report.rivalFailed("one crashed").toText();
        assertTrue(!text.contains(": reached") && text.contains("undecided") && text.contains("not reached"), text);
    }

    @Test
    void aRivalThatCannotLoadOneModelLeavesTheOtherRacesDecided() {
        List<String> lines = new Report("engine", Machine.described())
                .ratio("lfm2: prompt", 2, 1.3)
                .ratio("qwen35: prompt", 2, 1.3)
                .rivalFailed("lfm2", "ik failed")
                .toText()
                .lines()
                .filter(line -> line.contains("(aim"))
                .toList();
        assertTrue(lines.get(0).contains("undecided") && lines.get(1).contains(": reached"), lines::toString);
    }

    @Test
    void aimsGoByFamilyAndType() throws IOException {
        var aims = new ArrayList<Double>();
        for (RacedModel model : List.of(
                raced("llama-tiny", FileType.Q8_0),
                raced("qwen35-tiny", FileType.Q8_0),
                raced("llama-tiny", FileType.IQ2_XS))) {
            aims.addAll(List.of(model.aim(true), model.aim(false)));
        }
        assertEquals(List.of(1.5, 1.25, 1.5, 1.3, 1.1, 1.1), aims);
    }

    @Test
    @Tag("deep")
    @Tag("benches")
    void aTokenReadsOneRowOfGemmasTableForEachLayer() throws IOException {
        RacedModel model = raced("gemma4-tiny", FileType.Q8_0);
        try (ModelFile file = ModelFile.open(model.file())) {
            assertEquals(
                    file.header().tensors().stream()
                            .filter(tensor -> !tensor.name().startsWith("per_layer_"))
                            .mapToLong(TensorInfo::sizeBytes)
                            .sum(),
                    model.bytesPerToken());
        }
    }

    private RacedModel raced(String shape, FileType type) throws IOException {
        return RacedModel.of(shape, RandomModels.get(folder, shape, type, _ -> {}));
    }

    @Test
    void refusesWhatIsNoProgram() {
        var failure = assertThrows(IOException.class, () -> LlamaBench.parse("x=" + folder.resolve("none"), List.of()));
        assertTrue(failure.getMessage().contains("does not exist"), failure.getMessage());
    }

    private Path script(String name, String body) throws IOException {
        Path file = folder.resolve(name);
        Files.writeString(file, "#!/bin/sh\n" + body + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
        return file;
    }
}
