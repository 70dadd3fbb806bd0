package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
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
import shoal.verticles.TinyModels;
import tools.jackson.databind.JsonNode;

/** The daily commands on a member of a swarm whose machines hold one of two models at a time. */
class OnDemandIT {
    private static final Duration BOUND = Duration.ofMinutes(2);
    private static final String STORY =
            "\"prompt\":\"Once upon a time\",\"raw\":true,\"stream\":false,\"options\":{\"temperature\":0,\"num_predict\":%d}";

    @TempDir
    private Path directory;

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final ExecutorService clients = Executors.newVirtualThreadPerTaskExecutor();
    private Program program;

    @BeforeEach
    void begin() {
        program = new Program(directory);
    }

    @AfterEach
    void end() {
        program.close();
        clients.shutdownNow();
        http.shutdownNow();
    }

    @Test
    @Tag("deep")
    @Tag("loading")
    void modelsTakeTurnsBesideAnEmbedderAlsoWhileTheOwnerIsOff() throws Exception {
        String memory = "--set=compute.memoryBytes=3700000";
        var desk = start("desk", "serve", memory, "--set=compute.contextLength=128");
        var laptop = start("laptop", "join", code(desk), memory);
        var attic = start("attic", "join", code(desk), memory);
        JoinIT.api(laptop);
        JoinIT.api(attic);
        Path second = Files.writeString(
                directory.resolve("second.gguf"),
                Files.readString(Program.MODEL, StandardCharsets.ISO_8859_1)
                        .replaceFirst("Shoal Stories", "Other Stories"),
                StandardCharsets.ISO_8859_1);
        command(
                "attic",
                "pull",
                Program.MODEL.toString(),
                second.toString(),
                TinyModels.file("../embeddings/bert").normalize().toString());
        command("attic", "cp", "stories-q8_0.gguf", "first");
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
        assertEquals(List.of("bert.gguf", "second.gguf"), loaded(attic), this::logs);

        desk.kill();
        assertEquals(story, story(attic, "first", 100));
        assertTrue(command("attic", "ps")
                .matches("(?s).*first +6 MB +(attic . laptop|laptop . attic) +leaves in 5 min.*"));
        assertEquals("first is unloaded", command("attic", "stop", "first").strip());
        command("attic", "rm", "bert.gguf");
        await(() -> loaded(laptop).isEmpty());
        assertFalse(command("laptop", "list").contains("bert"));
    }

    @Test
    @Tag("deep")
    @Tag("loading")
    void aModelFromAModelfileSeesThePictureInItsPrompt() throws Exception {
        Path model = directory.resolve("models/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        Path projector = Files.move(model.resolveSibling("mmproj-F32.gguf"), directory.resolve("eyes.gguf"));
        JoinIT.api(start("desk", "up", model.toString(), "--mmproj", projector.toString()));
        await(() -> command("desk", "list").contains("linked"));
        Path modelfile = Files.writeString(model.resolveSibling("Modelfile"), "FROM ./seeing.gguf\nSYSTEM Look.");
        command(
                "desk",
                "create",
                "eye",
                "-f",
                modelfile.toString()); // It pulls the file again, far from its projector.
        assertTrue(command("desk", "show", "eye", "--modelfile").contains("SYSTEM \"Look.\""));

        Program.Running run = program.start(
                "command",
                "run",
                "eye",
                "What is " + TinyModels.ofImages("square.png") + "?",
                "--tokens=1",
                store("desk"));
        run.closeInput();
        assertEquals(0, run.awaitExit(), run::said);
        assertTrue(run.said().contains("is shown to the model"), run::said);
    }

    @Test
    @Tag("deep")
    @Tag("loading")
    void aModelStaysForItsKeepAliveAndForNoClientThatHasLeft() throws Exception {
        var desk = start("desk", "up");
        JoinIT.api(desk);
        Program.Running run = program.start(
                "command",
                "run",
                Program.MODEL.toString(),
                "a time",
                "--json",
                "--verbose",
                "--tokens=5",
                "--keep-alive=1h30m",
                store("desk"));
        run.process.getOutputStream().write("Once upon".getBytes(StandardCharsets.UTF_16));
        run.closeInput();
        assertEquals(0, run.awaitExit(), run::said);
        assertEquals(5, run.json().path("tokens").asInt(), run::said);
        assertTrue(run.json().path("tokens_per_second").asDouble() > 0);
        assertEquals(5400, loads(desk).at("/0/expires_in").asDouble(), 120);

        try (var api = new Streams(JoinIT.api(desk), 400)) {
            api.beginAndLeave();
        }
        assertEquals(
                "unload",
                post(desk, "/api/generate", "{\"keep_alive\":0}")
                        .path("done_reason")
                        .asString());
        await(() -> loaded(desk).isEmpty());

        HttpResponse<String> waited = send(
                desk,
                "/api/generate",
                "{\"keep_alive\":\"300ms\",\"raw\":true,\"stream\":false,\"prompt\":\""
                        + "Once upon a time. ".repeat(20) + "\",\"options\":{\"num_ctx\":16,\"num_predict\":1}}");
        assertEquals(
                "stories-q8_0.gguf is loading",
                waited.headers().firstValue("Shoal-Waited").orElse(""));
        assertEquals(
                16,
                Program.JSON.readTree(waited.body()).path("prompt_eval_count").asInt(),
                waited::body);
        await(() -> loaded(desk).isEmpty());
        post(
                desk,
                "/api/chat",
                "{\"stream\":false,\"messages\":[{\"role\":\"user\",\"content\":\"" + "Once upon a time. ".repeat(20)
                        + "\"}],\"options\":{\"num_ctx\":16,\"num_predict\":1}}");
        assertEquals(
                400, send(desk, "/api/generate", "{\"keep_alive\":\"a while\"}").statusCode());
    }

    @Test
    @Tag("promise")
    void aRushGetsAReplicaWhoseAnswersAreTheSameAndOutliveIt() throws Exception {
        var desk = start("desk", "up", Program.MODEL.toString(), "--set=compute.threads=1");
        var laptop = start("laptop", "join", code(desk), "--set=compute.threads=1");
        laptop.awaitLog("stands by for ");
        String story = story(desk, "default", 150);
        var over = new AtomicBoolean();
        var answers = new ArrayList<Future<?>>();
        for (int client = 0; client < 3; client++) {
            answers.add(clients.submit(() -> {
                while (!over.get()) {
                    assertEquals(story, story(desk, "default", 150));
                }
                return true;
            }));
        }
        try (var api = new Streams(JoinIT.api(laptop), 1)) {
            await(() -> api.counter("shoal_generated_tokens_total") > 150);
        }
        assertEquals("[\"laptop\"]", loads(desk).at("/0/replicas").toString());
        laptop.kill();
        await(() -> loads(desk).at("/0/replicas").isEmpty());
        over.set(true);
        for (Future<?> each : answers) {
            each.get();
        }
    }

    @Test
    @EnabledOnOs(OS.LINUX)
    @Tag("deep")
    @Tag("loading")
    void aHundredLoadsLeaveNothingBehind() throws Exception {
        var desk = start("desk", "up");
        var laptop = start("laptop", "join", code(desk));
        JoinIT.api(laptop);
        command("desk", "pull", Program.MODEL.toString());
        cycle(desk, 10);
        Map<Program.Running, Map<String, Long>> before = Map.of(desk, usage(desk), laptop, usage(laptop));
        cycle(desk, 100);
        for (var each : before.entrySet()) {
            Path maps = Path.of("/proc/" + each.getKey().process.pid(), "maps");
            await(() -> !Files.readString(maps).matches("(?s).*\\.(gguf|data)\\b.*"));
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

    private void cycle(Program.Running door, int times) throws Exception {
        for (int i = 0; i < times; i++) {
            story(door, "default", 2);
            post(door, "/api/generate", "{\"keep_alive\":0}");
        }
    }

    /** Threads, open files, and the live objects of the classes that a load makes. */
    private Map<String, Long> usage(Program.Running machine) throws IOException {
        var counts = new HashMap<String, Long>();
        for (String what : List.of("task", "fd")) {
            try (Stream<Path> all = Files.list(Path.of("/proc/" + machine.process.pid(), what))) {
                counts.put(what, all.count());
            }
        }
        Program.Running heap = program.launch(
                "jcmd",
                List.of(
                        Path.of(System.getProperty("java.home"), "bin", "jcmd").toString(),
                        String.valueOf(machine.process.pid()),
                        "GC.class_histogram"));
        assertEquals(0, heap.awaitExit(), heap::said);
        for (String what : List.of(
                "shoal.verticles.coordinator.state.CoordinatorDriver",
                "shoal.verticles.wake.Sleepers",
                "shoal.verticles.quic.QuicFrames",
                "shoal.bridge.model.ModelFile",
                "shoal.verticles.driver.MachineDriver")) {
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

    private Program.Running start(String name, String... words) {
        var all = new ArrayList<>(List.of(words));
        all.addAll(List.of(
                store(name), "--name", name, "--port", "0", "--listen-addr", "127.0.0.1", "--log-level", "info"));
        return program.start(name, all.toArray(String[]::new));
    }

    private String store(String name) {
        return "--store=" + directory.resolve("stores").resolve(name);
    }

    private static String code(Program.Running owner) {
        return JoinIT.code(owner.awaitLine("others join with:  shoal join sh1-"));
    }

    private String command(String machine, String... words) {
        Program.Running command = program.run(
                "command",
                Stream.concat(Stream.of(words), Stream.of(store(machine))).toArray(String[]::new));
        assertEquals(0, command.awaitExit(), command::said);
        return command.out();
    }

    private String story(Program.Running door, String model, int tokens) throws Exception {
        return post(door, "/api/generate", "{\"model\":\"" + model + "\"," + STORY.formatted(tokens) + "}")
                .path("response")
                .asString();
    }

    private JsonNode post(Program.Running door, String path, String body) throws Exception {
        HttpResponse<String> answer = send(door, path, body);
        JsonNode json = Program.JSON.readTree(answer.body());
        assertFalse(json.has("error"), () -> answer.body() + logs());
        return json;
    }

    private HttpResponse<String> send(Program.Running door, String path, String body) {
        return assertDoesNotThrow(
                () -> http.send(
                        request(door, path)
                                .POST(HttpRequest.BodyPublishers.ofString(body))
                                .build(),
                        HttpResponse.BodyHandlers.ofString()),
                this::logs);
    }

    private static HttpRequest.Builder request(Program.Running door, String path) {
        return HttpRequest.newBuilder(URI.create(JoinIT.api(door)).resolve(path))
                .timeout(BOUND);
    }

    private JsonNode loads(Program.Running door) throws Exception {
        return Program.JSON
                .readTree(http.send(request(door, "/v1/shoal/loads").build(), HttpResponse.BodyHandlers.ofString())
                        .body())
                .path("models");
    }

    private List<String> loaded(Program.Running door) throws Exception {
        return loads(door).findValuesAsString("name").stream().sorted().toList();
    }

    private void await(Callable<Boolean> condition) throws Exception {
        Program.await(condition, this::logs);
    }

    private String logs() {
        return program.running().stream().map(Program.Running::said).collect(Collectors.joining("\n"));
    }
}
