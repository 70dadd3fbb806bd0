package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.gguf.Gguf;
import shoal.codec.gguf.GgufReader;
import shoal.codec.gguf.GgufWriter;
import shoal.codec.gguf.MetadataValue;
import shoal.codec.text.Tokenizers;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.document.MadePdf;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** The daily commands on a member of a swarm whose machines hold one of two models at a time. */
class LoadingStoryTest {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final String STORY =
            "\"prompt\":\"Once upon a time\",\"raw\":true,\"stream\":false,\"options\":{\"temperature\":0,\"num_predict\":%d}";

    @TempDir
    private Path directory;

    private final ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor();
    private Testbed testbed;

    @BeforeEach
    void begin() throws IOException {
        testbed = Checkout.story(directory).withOptions("--log-level=info");
    }

    @AfterEach
    void end() {
        testbed.close();
        clients.shutdownNow();
    }

    @Test
    @Tag("loading")
    void modelsTakeTurnsBesideAnEmbedderAlsoWhileTheOwnerIsOff() throws Exception {
        String memory = "--set=compute.memoryBytes=3700000";
        var desk = testbed.on("desk").up(memory, "--set=compute.contextLength=128");
        var laptop = testbed.on("laptop").join(desk.firstInvitation(), memory);
        var attic = testbed.on("attic").join(desk.firstInvitation(), memory);
        laptop.awaitStart();
        attic.awaitStart();
        Path second = Files.writeString(
                directory.resolve("second.gguf"),
                Files.readString(Checkout.MODEL, StandardCharsets.ISO_8859_1)
                        .replaceFirst("Shoal Stories", "Other Stories"),
                StandardCharsets.ISO_8859_1);
        attic.command(
                "pull",
                Checkout.MODEL.toString(),
                second.toString(),
                TinyModels.file("../embeddings/bert").normalize().toString());
        attic.command("cp", "stories-q8_0.gguf", "first");
        assertEquals(List.of(), loaded(attic), "a pull loads nothing");

        String story = story(attic, "first", 100);
        post(attic, "/api/embed", "{\"model\":\"bert\",\"input\":\"Once\"}");
        var answers = new ArrayList<Future<List<String>>>();
        for (var asked : Map.of("first", laptop, "second.gguf", attic).entrySet()) {
            answers.add(clients.submit(() -> List.of(
                    story(asked.getValue(), asked.getKey(), 100), story(asked.getValue(), asked.getKey(), 100))));
        }
        for (Future<List<String>> each : answers) {
            assertEquals(List.of(story, story), each.get());
        }
        story(attic, "second.gguf", 1);
        assertEquals(List.of("bert.gguf", "second.gguf"), loaded(attic), testbed::said);

        desk.crash();
        assertEquals(story, story(attic, "first", 100));
        String ps = attic.command("ps");
        assertTrue(
                ps.matches(
                        "(?s).*stories-q8_0.gguf +6 MB +(attic . laptop|laptop . attic) +leaves in 5 min.*also answers as first.*"),
                ps);
        assertEquals("first is unloaded", attic.command("stop", "first").strip());
        attic.command("rm", "bert.gguf");
        testbed.await(() -> loaded(laptop).isEmpty());
        assertFalse(laptop.command("list").contains("bert"));
    }

    @Test
    @Tag("loading")
    void aModelFromAModelfileSeesThePictureInItsPrompt() throws Exception {
        Path model = directory.resolve("models/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        Path projector = Files.move(model.resolveSibling("mmproj-F32.gguf"), directory.resolve("eyes.gguf"));
        var desk = testbed.on("desk")
                .up(model.toString(), "--mmproj", projector.toString())
                .awaitStart();
        testbed.await(() -> desk.command("list").contains("linked"));
        Path modelfile = Files.writeString(model.resolveSibling("Modelfile"), "FROM ./seeing.gguf\nSYSTEM Look.");
        desk.command("create", "eye", "-f", modelfile.toString()); // It pulls the file again, far from its projector.
        assertTrue(desk.command("show", "eye", "--modelfile").contains("SYSTEM \"Look.\""));

        Run run = desk.start("run", "eye", "What is " + TinyModels.ofImages("square.png") + "?", "--tokens=1");
        run.closeInput();
        assertEquals(0, run.awaitExit(), run::said);
        assertTrue(run.said().contains("is shown to the model"), run::said);
    }

    @Test
    @Tag("loading")
    void runSendsADocumentsTextAndTheSwarmKeepsAPublishersBan(@TempDir Path folder) throws Exception {
        var desk = testbed.on("desk").up();
        desk.awaitStart();
        Path pdf = Files.write(folder.resolve("tide table.pdf"), MadePdf.saying("High tide"));
        Run run = desk.start("run", Checkout.MODEL.toString(), "When is it? " + pdf, "--tokens=1");
        run.closeInput();
        assertEquals(0, run.awaitExit(), run::said);
        assertTrue(run.said().contains("gets 9 characters of tide table.pdf"), run::said);

        byte[] bytes = Files.readAllBytes(Checkout.MODEL);
        Gguf header = GgufReader.read(MemorySegment.ofArray(bytes));
        var keys = new LinkedHashMap<>(header.metadata());
        int banned = Tokenizers.of(header).encode("Once upon a time", false, false)[3];
        keys.put("tokenizer.ggml.suppress_tokens", MetadataValue.Array.ofInts(new int[] {banned}));
        keys.put("llama.novelty", new MetadataValue.Bool(true));
        Path strict = Files.write(
                folder.resolve("strict.gguf"),
                GgufWriter.write(keys, header.tensors()).header());
        Files.write(
                strict, Arrays.copyOfRange(bytes, (int) header.dataOffset(), bytes.length), StandardOpenOption.APPEND);
        Run pull = desk.attempt("pull", strict.toString());
        assertTrue(pull.said().contains("key llama.novelty"), pull::said);
        String question = "{\"model\":\"%s\",\"prompt\":\"Once upon a\",\"max_tokens\":1,\"temperature\":0}";
        assertEquals(
                " time",
                post(desk, "/v1/completions", question.formatted(Checkout.MODEL.getFileName()))
                        .at("/choices/0/text")
                        .asString());
        assertNotEquals(
                " time",
                post(desk, "/v1/completions", question.formatted("strict.gguf"))
                        .at("/choices/0/text")
                        .asString());
    }

    @Test
    @Tag("loading")
    void aModelStaysForItsKeepAliveAndForNoClientThatHasLeft() throws Exception {
        var desk = testbed.on("desk").up();
        desk.awaitStart();
        Run run = desk.start(
                "run", Checkout.MODEL.toString(), "a time", "--json", "--verbose", "--tokens=5", "--keep-alive=1h30m");
        run.process.getOutputStream().write("Once upon".getBytes(StandardCharsets.UTF_16));
        run.closeInput();
        assertEquals(0, run.awaitExit(), run::said);
        assertEquals(5, run.json().path("tokens").asInt(), run::said);
        assertTrue(run.json().path("tokens_per_second").asDouble() > 0);
        assertEquals(5400, loads(desk).at("/0/expires_in").asDouble(), 120);

        try (var api = new Streams(desk.api(), 400)) {
            api.beginAndLeave();
        }
        assertEquals(
                "unload",
                post(desk, "/api/generate", "{\"keep_alive\":0}")
                        .path("done_reason")
                        .asString());
        testbed.await(() -> loaded(desk).isEmpty());

        HttpResponse<String> waited = desk.request(
                "POST",
                "/api/generate",
                "{\"keep_alive\":\"300ms\",\"raw\":true,\"stream\":false,\"prompt\":\""
                        + "Once upon a time. ".repeat(20) + "\",\"options\":{\"num_ctx\":16,\"num_predict\":1}}");
        assertEquals(
                "stories-q8_0.gguf is loading",
                waited.headers().firstValue("Shoal-Waited").orElse(""));
        assertEquals(
                16,
                Checkout.JSON.readTree(waited.body()).path("prompt_eval_count").asInt(),
                waited::body);
        testbed.await(() -> loaded(desk).isEmpty());
        post(
                desk,
                "/api/chat",
                "{\"stream\":false,\"messages\":[{\"role\":\"user\",\"content\":\"" + "Once upon a time. ".repeat(20)
                        + "\"}],\"options\":{\"num_ctx\":16,\"num_predict\":1}}");
        assertEquals(
                400,
                desk.request("POST", "/api/generate", "{\"keep_alive\":\"a while\"}")
                        .statusCode());
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    @Tag("promise")
    void aRushGetsAReplicaWhoseAnswersAreTheSameAndOutliveEitherMachine(boolean losesTheLeader) throws Exception {
        testbed.withOptions("--set=compute.threads=1", "--set=compute.givesWay=false");
        var desk = testbed.on("desk").up(Checkout.MODEL.toString()).awaitLine("ready on ");
        String story = story(desk, "default", 150);
        var laptop = testbed.on("laptop").join(desk.invitation()).awaitLog("stands by for ");
        desk.awaitLog("stands by for layers");
        Computer survivor = losesTheLeader ? laptop : desk;
        var over = new AtomicBoolean();
        var answers = new ArrayList<Future<?>>();
        for (boolean isResumable : List.of(true, false, true, false)) {
            answers.add(clients.submit(() -> {
                do {
                    assertEquals(story, isResumable ? resumableStory(survivor, 150) : story(survivor, "default", 150));
                } while (!over.get());
                return true;
            }));
        }
        desk.awaitLog("a replica answers in epoch ");
        for (Computer each : List.of(desk, laptop)) {
            testbed.await(() -> loads(each).at("/0/replicas").size() == 1);
            testbed.await(() -> each.command("ps").matches("(?s).*(desk, laptop|laptop, desk).*"));
        }
        (losesTheLeader ? desk : laptop).crash();
        testbed.await(() -> loads(survivor).at("/0/machines").toString().equals("[\"" + survivor.name + "\"]"));
        over.set(true);
        for (Future<?> each : answers) {
            each.get();
        }
    }

    private static String resumableStory(Computer door, int tokens) {
        String body = "{\"model\":\"default\",\"prompt\":\"Once upon a time\",\"temperature\":0,\"max_tokens\":"
                + tokens + ",\"stream\":true,\"stream_options\":{\"resumable\":true}}";
        return door.request("POST", "/v1/completions", body)
                .body()
                .lines()
                .filter(line -> line.startsWith("data: {"))
                .map(line -> Checkout.JSON
                        .readTree(line.substring("data: ".length()))
                        .at("/choices/0/text")
                        .asString(""))
                .collect(Collectors.joining());
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    @Tag("deep")
    @Tag("loading")
    void aHundredLoadsLeaveNothingBehind() throws Exception {
        var desk = testbed.on("desk").up();
        var laptop = testbed.on("laptop").join(desk.firstInvitation());
        laptop.awaitStart();
        desk.command("pull", Checkout.MODEL.toString());
        cycle(desk, 10);
        Map<Computer, Map<String, Long>> before = Map.of(desk, usage(desk), laptop, usage(laptop));
        cycle(desk, 100);
        for (var each : before.entrySet()) {
            Path maps = Path.of("/proc/" + each.getKey().machine().process.pid(), "maps");
            testbed.await(() -> !Files.readString(maps).matches("(?s).*\\.(gguf|data)\\b.*"));
            // A reset stream is kept for ten seconds, and so is the coordinator that had it.
            long until = System.nanoTime() + BOUND.toNanos();
            for (var after = usage(each.getKey()); !isFlat(each.getValue(), after); after = usage(each.getKey())) {
                assertTrue(
                        System.nanoTime() - until < 0,
                        each.getKey().name + " had " + each.getValue() + ", and has " + after);
                LockSupport.parkNanos(2_000_000_000); // Each look is a full collection.
            }
        }
    }

    /** Pools of threads still grow a little. Objects have a closer bound, since a race leaves them in only some of the loads. */
    private static boolean isFlat(Map<String, Long> before, Map<String, Long> after) {
        return before.keySet().stream()
                .allMatch(what -> after.get(what) < (what.startsWith("shoal.") ? 15 : before.get(what) + 50));
    }

    private void cycle(Computer door, int times) throws Exception {
        for (int i = 0; i < times; i++) {
            story(door, "default", 2);
            post(door, "/api/generate", "{\"keep_alive\":0}");
        }
    }

    /** Threads, open files, and the live objects of the classes that a load makes. */
    private Map<String, Long> usage(Computer machine) throws IOException {
        var counts = new HashMap<String, Long>();
        for (String what : List.of("task", "fd")) {
            try (Stream<Path> all =
                    Files.list(Path.of("/proc/" + machine.machine().process.pid(), what))) {
                counts.put(what, all.count());
            }
        }
        Run heap = testbed.on("jcmd")
                .launch(List.of(
                        Path.of(System.getProperty("java.home"), "bin", "jcmd").toString(),
                        String.valueOf(machine.machine().process.pid()),
                        "GC.class_histogram"));
        assertEquals(0, heap.awaitExit(), heap::said);
        for (String what : List.of(
                "shoal.verticles.coordinator.state.CoordinatorDriver",
                "shoal.verticles.wake.Sleepers",
                "shoal.verticles.quic.QuicFrameStream",
                "shoal.engine.model.ModelFile",
                "shoal.verticles.driver.StateMachineDriver")) {
            counts.put(
                    what,
                    heap.out()
                            .lines()
                            .filter(line -> line.strip().endsWith(what))
                            .mapToLong(line -> Long.parseLong(line.strip().split(" +", -1)[1]))
                            .sum());
        }
        return counts;
    }

    private String story(Computer door, String model, int tokens) throws Exception {
        return post(door, "/api/generate", "{\"model\":\"" + model + "\"," + STORY.formatted(tokens) + "}")
                .path("response")
                .asString();
    }

    private JsonNode post(Computer door, String path, String body) throws Exception {
        HttpResponse<String> answer = door.request("POST", path, body);
        JsonNode json = Checkout.JSON.readTree(answer.body());
        assertFalse(json.has("error"), () -> answer.body() + testbed.said());
        return json;
    }

    private static JsonNode loads(Computer door) {
        return door.get("/v1/shoal/loads").path("models");
    }

    private List<String> loaded(Computer door) throws Exception {
        return loads(door).findValuesAsString("name").stream().sorted().toList();
    }
}
