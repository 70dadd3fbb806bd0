package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.URL;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.bridge.kernel.ggml.GgmlFiles;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.cli.files.Models;
import shoal.verticles.environment.Environment;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** Answers come from ggml's devices, and go on when a machine or a device fails. */
@Tag("deep")
@Tag("ggml-swarms")
class GgmlIT {
    static final Path GGML = Path.of(
            System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
            "shoal-ci/ggml-backports");
    private static final String TWIN = "ggml:Twin0";

    /** Its continuation is so sure that no rounding changes a token. */
    private static final String COUNT = "Continue to 100: 1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11, 12,";

    @TempDir
    private Path directory;

    private Testbed testbed;
    private Path model = Checkout.MODEL;

    @BeforeEach
    void open() {
        assumeTrue(Files.isDirectory(GGML), "ggml is missing; .ci/install.sh ggml installs it");
        testbed = Checkout.processes(directory).withOptions("--log-level=info", "--set=compute.threads=1");
        testbed.variable(GgmlFiles.VARIABLE, GGML.toString());
        forgetTrials();
    }

    @AfterEach
    void close() {
        if (testbed != null) {
            testbed.close();
        }
    }

    private void forgetTrials() {
        testbed.variable(
                "XDG_CACHE_HOME",
                directory.resolve("cache" + testbed.running().size()).toString());
    }

    @ParameterizedTest
    @ValueSource(strings = {PublishedModels.SMOL + ":Q8_0", "hf.co/ibm-granite/granite-3.1-1b-a400m-instruct:Q8_0"})
    void aTrainedModelCountsOnThroughAKill(String name) throws Exception {
        PublishedModels.require(name);
        var desk = testbed.on("desk")
                .up(
                        Models.resolve(name, Environment.ofProcess()).toString(),
                        "--set=coordinator.nodes=2",
                        Checkout.WITHOUT_DRAFTS,
                        "--set=compute.device=ggml:CPU")
                .machine();
        var laptop = testbed.on("laptop")
                .join(
                        Computer.code(desk.awaitLine("others join with:  shoal join sh1-")),
                        "--no-standby",
                        "--set=compute.device=ggml:CPU")
                .machine();
        try (var api = new Streams(Computer.api(desk), name.contains("granite") ? 60 : 120).about(COUNT)) {
            api.awaitSwarm(swarm -> Streams.in(swarm, "serving").size() == 2);
            Streams.UnderWay answer = api.begin(1);
            answer.awaitAll();
            laptop.kill();
            assertCountsOn(answer.told().getFirst(), desk);
        }
    }

    @Test
    void theCpuPagesExpertsBesideADevice() throws Exception {
        var alone = testbed.on("alone")
                .up(
                        Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf").toString(),
                        "--set=compute.expertBytes=600000",
                        "--set=compute.device=ggml:CPU")
                .machine();
        try (var api = new Streams(Computer.api(alone), 8)) {
            api.awaitHealth();
            assertFalse(api.begin(1).texts().getFirst().isEmpty());
            alone.awaitLog("of experts stay in memory");
        }
    }

    /** The GPU holds the model once. The new cut is loaded beside the old one, and gets the GPU when that is gone. */
    @Test
    void layersThatMoveStayOnTheGpu() throws Exception {
        PublishedModels.require(PublishedModels.SMOL + ":Q8_0");
        installFaultyGgml();
        Files.writeString(directory.resolve("memory"), "640");
        // It is found beside llama.cpp, behind an installation that does not load.
        Path broken = Files.createDirectory(directory.resolve("broken"));
        for (String file :
                List.of("ollama", "libggml-base.so", "libggml-cpu.so", "libggml-cuda.so", "../ggml/llama-server")) {
            Files.createFile(broken.resolve(file));
        }
        testbed.variable(GgmlFiles.VARIABLE, "");
        testbed.variable("PATH", broken + ":" + directory.resolve("ggml") + ":" + System.getenv("PATH"));
        var desk = testbed.on("desk")
                .up(
                        Models.resolve(PublishedModels.SMOL + ":Q8_0", Environment.ofProcess())
                                .toString(),
                        "--set=coordinator.placedFor=0",
                        Checkout.WITHOUT_DRAFTS,
                        "--set=compute.device=" + TWIN)
                .machine();
        try (var api = new Streams(Computer.api(desk), 40).about(COUNT)) {
            api.awaitHealth();
            testbed.on("laptop")
                    .join(
                            Computer.code(desk.awaitLine("others join with:  shoal join sh1-")),
                            "--no-standby",
                            "--set=compute.device=cpu")
                    .machine();
            JsonNode nodes = api.awaitSwarm(
                            swarm -> Streams.in(swarm, "serving").size() == 2)
                    .path("nodes");
            assertEquals(
                    480 << 20,
                    Math.abs(nodes.at("/0/memory_bytes").asLong()
                            - nodes.at("/1/memory_bytes").asLong()));
            desk.awaitLog("layers on the CPU, while others fill " + TWIN);
            assertTrue(api.begin(1).texts().getFirst().startsWith(" 13, 14, 15, 16, 17, 18, 19, 20,"));
            desk.awaitLog(TWIN + " now has all of a stage's");
            Run status = testbed.on("desk").attempt("status");
            assertTrue(status.out().matches("(?si).*desk +serving[^\\n]* on " + TWIN + ".*"), status::said);

            URL running = URI.create(Computer.api(desk)).resolve("/api/ps").toURL();
            Testbed.await(
                    () -> {
                        try (InputStream in = running.openStream()) {
                            JsonNode model = JsonMapper.shared().readTree(in).at("/models/0");
                            long onGpu = model.path("size_vram").asLong(0);
                            return onGpu > 0 && onGpu < model.path("size").asLong(0);
                        }
                    },
                    () -> "the desk's layers do not count as on a GPU, or the laptop's do");
        }
    }

    /** A GPU with the whole model begins each step before the coordinator asks for it. */
    @Test
    void eightClientsShareAGpu() throws Exception {
        installFaultyGgml();
        GgmlCrowdsIT.assertEightAreAnswered(testbed, TWIN);
    }

    private static void assertCountsOn(Streams.Told told, Run machine) {
        assertTrue(
                IntStream.range(13, 100)
                                .mapToObj(number -> " " + number + ",")
                                .collect(Collectors.joining())
                                .startsWith(told.text())
                        && told.text().contains(" 20,"),
                told::text);
        assertTrue(told.last().at("/shoal/recoveries").asInt() > 0, machine::said);
        assertFalse(told.last().at("/shoal/exact").asBoolean(true));
    }

    @Test
    void theCpuAnswersForAFaultyDevice() throws Exception {
        installFaultyGgml();
        String text = generate("cpu").out();
        for (String[] fault : new String[][] {
            {"old", "is ggml 0.9.1, and Shoal needs"},
            {"crashes", "it crashed in its trial"},
            {"lies", "computes a layer wrongly"},
            {"mispicks", "picks the likeliest tokens wrongly"}
        }) {
            assertAnswers(text, fault[0], fault[1]);
            forgetTrials();
        }
        // This trial, the longer one for an unknown version, passes and is remembered.
        Files.createFile(directory.resolve("new"));

        Path report = directory.resolve("report.json");
        assertEquals(0, doctor("--report=" + report));
        JsonNode models = Checkout.JSON.readTree(report).at("/devices/0/models");
        assertTrue(
                models.size() > 50
                        && models.valueStream().allMatch(each -> each.asString().startsWith("ok")),
                models::toString);
        assertAnswers(text, "full", "is out of memory, so its layers move to the CPU");
        assertAnswers(text, "asserts", "kernel.cpp:7: an assertion failed. The CPU computes");
        assertAnswers(text, "nan", "has computed no finite numbers, so it adds this model's products in F32");
        Files.createFile(directory.resolve("nan-again"));
        assertAnswers(text, "nan", "has computed no finite numbers, so its layers move to the CPU");
        // A crash after the trial ends one process, and not the next.
        for (String fault : List.of("crashes", "aborts")) {
            Path file = Files.createFile(directory.resolve(fault));
            assertNotEquals(0, tryToGenerate(TWIN).awaitExit());
            Files.delete(file);
            assertAnswers(text, fault, "it has crashed Shoal before, as ");
            assertEquals(0, doctor());
        }

        // A recurrent model cannot go back without a snapshot.
        model = TinyModels.file("qwen35");
        assertAnswers(generate("cpu").out(), "vanishes", "its driver reported an error. The CPU computes");

        PublishedModels.require(PublishedModels.SMOL + ":Q8_0");
        var alone = testbed.on("alone")
                .up(
                        Models.resolve(PublishedModels.SMOL + ":Q8_0", Environment.ofProcess())
                                .toString(),
                        Checkout.WITHOUT_DRAFTS,
                        "--set=compute.device=" + TWIN)
                .machine();
        try (var api = new Streams(Computer.api(alone), 100).about(COUNT);
                var brief = new Streams(Computer.api(alone), 4).about(COUNT)) {
            api.awaitHealth();
            // It also leaves a prefix in the cache, which is lost with the device.
            assertFalse(
                    brief.begin(1).told().getFirst().last().at("/shoal/exact").asBoolean(true));
            Streams.UnderWay answer = api.begin(1);
            answer.awaitAll();
            Files.createFile(directory.resolve("vanishes"));
            assertCountsOn(answer.told().getFirst(), alone);
        }
    }

    /** Ubuntu 26.04 has ggml 0.9.11, which is found before the one of a later offer. */
    @Test
    void theNewestInstallationThatWorksWins() throws Exception {
        model = TinyModels.file("qwen35");
        for (String name : List.of("apt", "conda")) {
            Files.createFile(
                    installFaultyGgml(name, directory.resolve(name), "haswell").resolve("llama-server"));
        }
        Files.createFile(directory.resolve("apt/aged"));
        testbed.variable(GgmlFiles.VARIABLE, "");
        testbed.variable(
                "PATH", directory.resolve("apt") + ":" + directory.resolve("conda") + ":" + System.getenv("PATH"));
        Run newest = generate(TWIN);
        assertFalse(newest.said().contains("lacks"), newest::said);

        Files.createFile(directory.resolve("conda/lies"));
        testbed.variable("XDG_CACHE_HOME", directory.resolve("other cache").toString());
        Run older = generate(TWIN);
        assertTrue(older.said().contains("lacks Gated DeltaNet before ggml 0.25.0"), older::said);
        Run offer = testbed.on("desk").attempt("gpu");
        assertTrue(
                offer.said().replace('\n', ' ').contains("Its ggml is 0.9.11, so Qwen 3.5 and later stay on the CPU"),
                offer::said);
    }

    /** conda-forge builds ggml without AVX, as its build for any x86-64 is. */
    @Test
    void aSlowCpuBackEndGetsNoExperts() throws Exception {
        String name = "hf.co/ibm-granite/granite-3.1-1b-a400m-instruct:Q8_0";
        PublishedModels.require(name);
        model = Models.resolve(name, Environment.ofProcess());
        testbed.variable(
                GgmlFiles.VARIABLE, installFaultyGgml("ggml", directory, "x64").toString());
        Files.writeString(directory.resolve("memory"), "1400");
        Run run = generate(TWIN);
        assertFalse(run.said().contains("the experts of"), run::said);
        assertTrue(run.said().matches("(?s).*layers 0-\\d+ on " + TWIN + ".*, layers \\d+-23 on .*"), run::said);
    }

    @Test
    void theDeviceEncodesAPicture() throws Exception {
        String name = "smolvlm:256m";
        PublishedModels.require(name);
        installFaultyGgml();
        var desk = testbed.on("desk")
                .up("--set=compute.device=" + TWIN, "--set=coordinator.pictureTokens=64")
                .awaitStart();
        desk.command("pull", name);
        JsonNode recorded = Checkout.recorded("pictures").get(0);
        var question = new ChatApi.Question(
                name,
                recorded.path("question").asString(),
                Checkout.trained(recorded.path("picture").asString()),
                12);
        ChatApi.send(desk, ChatApi.CHAT.path, ChatApi.CHAT.request(question).put("temperature", 0), reply -> {
            assertTrue(reply.at("/choices/0/message/content").asString().matches("(?is).*ocean.*"), reply::toString);
            assertFalse(reply.at("/shoal/exact").asBoolean(true));
        });
        desk.machine().awaitLog("ms on the GPU");
    }

    /** Without a given memory it would look at the machine's own settings too, and try the device again with their threads. */
    private int doctor(String... more) {
        var words =
                Stream.of("doctor", "--store=store", "--set=compute.threads=1", "--set=compute.memoryBytes=4000000000");
        return testbed.on("doctor")
                .attempt(Stream.concat(words, Stream.of(more)).toArray(String[]::new))
                .awaitExit();
    }

    private void assertAnswers(String text, String fault, String message) throws IOException {
        Path file = Files.createFile(directory.resolve(fault));
        Run run = generate(TWIN);
        assertTrue(run.said().contains(message), run::said);
        assertEquals(text, run.out());
        Files.deleteIfExists(file);
    }

    private Run generate(String device) {
        Run run = tryToGenerate(device);
        assertEquals(0, run.awaitExit(), run::said);
        return run;
    }

    private Run tryToGenerate(String device) {
        return testbed.on("generate")
                .attempt(
                        "generate",
                        "--prompt=Once upon a time",
                        "--model=" + model,
                        "--temperature=0",
                        "--tokens=8",
                        "--no-draft",
                        "--threads=1",
                        "--device=" + device);
    }

    private void installFaultyGgml() throws Exception {
        testbed.variable(
                GgmlFiles.VARIABLE,
                installFaultyGgml("ggml", directory, "haswell").toString());
    }

    /**
     * Returns the folder of an installation whose GPU is ggml's CPU back end under another name.
     *
     * @param faults the folder whose files name its faults
     * @param processor for which its real CPU back end is built
     */
    private Path installFaultyGgml(String name, Path faults, String processor) throws Exception {
        Path folder = Files.createDirectory(directory.resolve(name));
        try (InputStream source = GgmlIT.class.getResourceAsStream("/ggml/faulty.cpp")) {
            Files.copy(source, folder.resolve("faulty.cpp"));
        }
        Run compiler = testbed.on(name)
                .launch(List.of(
                        "c++",
                        "-shared",
                        "-fPIC",
                        "-DFAULTS=\"" + faults + "\"",
                        "-o",
                        "libggml-base.so.0",
                        "faulty.cpp",
                        "-Wl,--no-as-needed,-rpath," + GGML,
                        "-L" + GGML,
                        "-lggml-base"));
        assertEquals(0, compiler.awaitExit(), compiler::said);
        Files.createSymbolicLink(folder.resolve("libggml-cpu.so"), GGML.resolve("libggml-cpu-" + processor + ".so"));
        Files.createSymbolicLink(folder.resolve("libggml-twin.so"), GGML.resolve("libggml-cpu-haswell.so"));
        return folder;
    }
}
