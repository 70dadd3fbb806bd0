package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Endpoint;
import shoal.codec.text.Tokenizers;
import shoal.codec.wire.GenerationFrame;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.engine.arch.Architectures;
import shoal.engine.model.ModelFile;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.client.GenerateClient;
import shoal.verticles.config.ProfileReader;
import shoal.verticles.environment.Environment;
import shoal.verticles.launcher.Machine;
import shoal.verticles.launcher.RoleMembership;
import shoal.verticles.service.PidFile;
import shoal.verticles.store.ModelSplitter;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** Models with recurrent states, sliding windows, wide rows and draft blocks, on nodes in processes of their own. */
@Tag("deep")
@Tag("family-swarms")
final class RecentFamiliesIT {
    private static final int STREAMS = 3;
    private static final int TOKENS = 2000;
    private static final int IMAGE_TOKENS = 600;
    private static final int LOOPED_TOKENS = 990;

    /** Each event has three lines. After so many, the answers are well past their first checkpoint. */
    private static final int LINES_BEFORE_A_LOSS = 3 * STREAMS * 400;

    /** With the profiles' F16 cache, its fourth answer leaves the reference here, in one process too. F32 keeps to it. */
    private static final int DEEPSEEK4_TOKENS = 15;

    private static final Pattern BACKUP = Pattern.compile("holds a KV backup of (\\w+), up to position (\\d+)");

    @TempDir
    private Path directory;

    private final Map<String, Run> nodes = new HashMap<>();
    private Testbed testbed;
    private String bootstrap;

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    @Test
    void answersSurviveTwoStagesAtOnceAMoveAndTheirCoordinator() throws Exception {
        start(Checkout.seeds(testbed, TinyModels.file("qwen35-nextn"), 3), 6);
        Run first = coordinator("first", "coordinator.model=null");
        first.awaitEvent("swarm_ready");
        Run second = coordinator("second", "coordinator.standby=true");
        second.awaitLog("stands by for coordinator");
        try (var streams = streams(first);
                var successor = streams(second)) {
            List<String> undisturbed = streams.begin(STREAMS).texts();
            assertTrue(streams.counter("shoal_drafted_tokens_total") > 0);

            streams.awaitSwarm(now -> Streams.in(now, "standby").size() >= 3);
            Map<Run, Long> earlier = nodes.values().stream().collect(Collectors.toMap(node -> node, this::backupsOf));
            Streams.UnderWay answers = streams.begin(STREAMS);
            settledStages(first, answers);
            // Answers do not wait for their backups, so the kill does.
            while (stages(first).subList(0, 2).stream()
                    .anyMatch(node -> backupsOf(node) < earlier.get(node) + STREAMS)) {
                answers.awaitAll(3 * STREAMS * 16);
            }
            stages(first).subList(0, 2).forEach(node -> node.process.destroyForcibly());
            assertRecovered(undisturbed, answers.told(), first);
            assertTrue(streams.counter("shoal_copied_positions_total") >= 256, first::said);

            answers = streams.begin(STREAMS);
            settledStages(first, answers).getFirst().process.toHandle().destroy();
            assertRecovered(undisturbed, answers.told(), first);

            answers = streams.begin(STREAMS);
            answers.awaitAll(LINES_BEFORE_A_LOSS);
            first.kill();
            assertRecovered(undisturbed, successor.goOn(answers), second);
        }
    }

    /** The second stage is the loop, whose backup must have the cache of each pass. */
    @Test
    void anAnswerGoesOnFromTheBackupOfALoop() throws Exception {
        PublishersIT.make(directory, directory.resolve("made"), List.of("inkling2-mini"));
        start(Checkout.seeds(testbed, directory.resolve("made/inkling2-mini.gguf"), 3), 6);
        Run coordinator = coordinator("first", "coordinator.drafting=false");
        coordinator.awaitEvent("swarm_ready");
        try (var streams =
                new Streams(coordinator.awaitEvent("ready").path("api").asString(), LOOPED_TOKENS).ignoringEnd()) {
            List<String> undisturbed = streams.begin(STREAMS).texts();
            streams.awaitSwarm(now -> Streams.in(now, "standby").size() >= 3);
            Run loop = stages(coordinator).get(1);
            long earlier = backupsOf(loop);
            Streams.UnderWay answers = streams.begin(STREAMS);
            while (backupsOf(loop) < earlier + STREAMS) {
                answers.awaitAll(3 * STREAMS * 16);
            }
            loop.process.destroyForcibly();
            assertRecovered(undisturbed, answers.told(), coordinator);
            assertTrue(streams.counter("shoal_copied_positions_total") >= 256, coordinator::said);
        }
    }

    /** Each layer is a stage, so every cut is made, and some lie between nodes. */
    @Test
    void everyFamilyGivesTheTokensOfLlamaCpp() throws Exception {
        JsonNode models = Checkout.JSON
                .readTree(TinyModels.file("qwen35").resolveSibling("references.json"))
                .path("models");
        for (JsonNode model : models) {
            Path path = TinyModels.file(model.path("name").asString());
            try (ModelFile file = ModelFile.open(path)) {
                new ModelSplitter()
                        .split(
                                path,
                                Architectures.config(file.header()).layers(),
                                Files.createDirectories(directory.resolve("seeds")),
                                model.path("name").asString() + "-");
            }
        }
        start(directory.resolve("seeds"), 3);
        for (JsonNode model : models) {
            String name = model.path("name").asString();
            Machine coordinator = coordinatorHere(name);
            try (var client = new GenerateClient(Environment.ofProcess(), null, "test")) {
                coordinator.start();
                try (var api = new Streams(coordinator.api(), 0)) {
                    api.awaitHealth();
                }
                Endpoint door =
                        PidFile.read(directory.resolve(name)).orElseThrow().quic();
                for (JsonNode prompt : model.path("prompts")) {
                    List<Integer> expected = prompt.at("/exact/greedy")
                            .valueStream()
                            .map(JsonNode::asInt)
                            .limit(
                                    name.equals("deepseek4") && prompt == model.at("/prompts/3")
                                            ? DEEPSEEK4_TOKENS
                                            : Long.MAX_VALUE)
                            .toList();
                    var wish = new GenerationFrame.Generate(
                            prompt.path("prompt").asString(), Math.max(1, expected.size()), Sampling.GREEDY);
                    List<Integer> said =
                            client.generate(List.of(door), wish, _ -> {}).tokens();
                    assertEquals(expected, said.stream().limit(expected.size()).toList(), name);
                }
            } finally {
                coordinator.close();
            }
        }
    }

    /** It runs in this JVM, since a process for each model would cost more than all the answers. */
    private Machine coordinatorHere(String model) throws IOException {
        var profile = new ProfileReader()
                .file(Checkout.REPOSITORY.resolve("config/coordinator.json"))
                .storeDirectory(directory.resolve(model))
                .set("quic.port=0")
                .set("api.port=0")
                .set("bootstrap=" + bootstrap)
                .set("coordinator.nodes=" + nodes.size())
                .set("coordinator.model=" + model);
        return new Machine(Environment.ofProcess(), profile.read(), new RoleMembership(Role.COORDINATOR, null), "test");
    }

    @ParameterizedTest
    @ValueSource(ints = {0, 1})
    void anAnswerAboutAnImageSurvivesItsLastStageAndItsFirst(int family) throws Exception {
        Path model = directory.resolve("models/seeing.gguf");
        JsonNode reference = TinyModels.writeSeeing(family, model);
        Path seeds = Checkout.seeds(testbed, model, 2);
        Files.copy(model.resolveSibling("mmproj-F32.gguf"), seeds.resolve("mmproj-F32.gguf"));
        start(seeds, 4);
        // Its text repeats itself, so with drafts it could end before the kill.
        Run coordinator = coordinator("first", "coordinator.drafting=false");
        coordinator.awaitEvent("swarm_ready");
        ObjectNode body = Checkout.JSON
                .createObjectNode()
                .put("temperature", 0)
                .put("max_tokens", IMAGE_TOKENS)
                .put("stream", true);
        try (ModelFile file = ModelFile.open(model)) {
            Tokenizers.of(file.header())
                    .endOfGeneration()
                    .forEach(id -> body.withObject("logit_bias").put(id.toString(), -100));
        }
        ArrayNode parts =
                body.putArray("messages").addObject().put("role", "user").putArray("content");
        parts.addObject().put("type", "image_url").put("image_url", TinyModels.base64("square.png"));
        parts.addObject().put("type", "text").put("text", "What is in the picture?");
        Streams.Told undisturbed = chat(coordinator, body, -1);
        assertTrue(undisturbed
                .text()
                .startsWith(reference.at("/prompts/0/exact/text").asString().substring(0, 5)));
        for (int stage : new int[] {1, 0}) {
            assertEquals(undisturbed.text(), chat(coordinator, body, stage).text(), coordinator::said);
        }
    }

    /** @param lost the stage that is killed during the answer; -1 for none */
    private Streams.Told chat(Run coordinator, JsonNode body, int lost) throws Exception {
        var request = HttpRequest.newBuilder(
                        URI.create(coordinator.awaitEvent("ready").path("api").asString() + "/chat/completions"))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body.toString()))
                .build();
        var chunks = new ArrayList<JsonNode>();
        try (var http = HttpClient.newBuilder()
                        .version(HttpClient.Version.HTTP_1_1)
                        .build();
                Stream<String> response =
                        http.send(request, HttpResponse.BodyHandlers.ofLines()).body()) {
            Iterator<String> lines =
                    response.filter(line -> line.startsWith("data: {")).iterator();
            while (lines.hasNext()) {
                chunks.add(Checkout.JSON.readTree(lines.next().substring("data: ".length())));
                if (lost >= 0 && chunks.size() == 20) {
                    stages(coordinator).get(lost).process.destroyForcibly();
                }
            }
        }
        // On a busy machine an undisturbed answer may be moved too.
        assertTrue(lost < 0 || chunks.getLast().at("/shoal/recoveries").asInt(0) > 0, chunks.getLast()::toString);
        return new Streams.Told(
                chunks.stream()
                        .map(chunk -> chunk.at("/choices/0/delta/content").asString(""))
                        .collect(Collectors.joining()),
                chunks.getLast(),
                false);
    }

    @Test
    void theChatTakesAnImage() throws Exception {
        Path model = directory.resolve("models/seeing.gguf");
        JsonNode reference = TinyModels.writeSeeing(2, model).at("/prompts/1");
        Run chat = testbed.on("chat").start("chat", "--model", model.toString(), "--json", "--tokens", "24");
        chat.process
                .getOutputStream()
                .write(("/image '" + TinyModels.ofImages("wide.png") + "'\r\nWhat is in the picture?\r\n")
                        .getBytes(StandardCharsets.UTF_8));
        chat.closeInput();
        chat.awaitExit();
        assertTrue(chat.said().contains(reference.at("/exact/text").toString()), chat::said);
    }

    private void start(Path seeds, int count) {
        bootstrap = testbed.on("rendezvous")
                .role("rendezvous", "--port", "0", "--seed-dir", seeds.toString())
                .awaitReady()
                .toString();
        for (int i = 0; i < count; i++) {
            var node =
                    testbed.on("node" + i).role("node", "--port", "0", "--bootstrap", bootstrap, "--log-level=debug");
            nodes.put(node.awaitEvent("ready").path("id").asString(), node);
        }
    }

    private Run coordinator(String name, String setting) {
        int awaited = setting.contains("standby") ? 1 : nodes.size();
        return testbed.on(name)
                .role(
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

    private static Streams streams(Run coordinator) {
        return new Streams(coordinator.awaitEvent("ready").path("api").asString(), TOKENS, true).withoutEnd();
    }

    /** Returns the nodes that have computed the last stretch of the answers. On a busy machine measured speeds vary, and layers move. */
    private List<Run> settledStages(Run coordinator, Streams.UnderWay answers) throws InterruptedException {
        List<Run> before;
        do {
            before = stages(coordinator);
            answers.awaitAll(LINES_BEFORE_A_LOSS);
        } while (!stages(coordinator).equals(before));
        return before;
    }

    /** Counts the snapshots of this stage that have arrived whole at other nodes, from position 256 on. */
    private long backupsOf(Run stage) {
        String id = stage.awaitEvent("ready").path("id").asString();
        return nodes.values().stream()
                .flatMap(node -> node.errors().stream())
                .flatMap(line -> BACKUP.matcher(line).results())
                .filter(backup -> id.startsWith(backup.group(1)) && Integer.parseInt(backup.group(2)) >= 256)
                .count();
    }

    /** The stages of the coordinator's last pipeline. Asking it could take as long as an answer does. */
    private List<Run> stages(Run coordinator) {
        String last = coordinator.errors().stream()
                .filter(line -> line.contains("INFO  ready: "))
                .toList()
                .getLast();
        return Pattern.compile("@(\\p{XDigit}+)")
                .matcher(last)
                .results()
                .flatMap(stage -> nodes.keySet().stream()
                        .filter(id -> id.startsWith(stage.group(1)))
                        .map(nodes::get))
                .toList();
    }

    private static void assertRecovered(List<String> undisturbed, List<Streams.Told> told, Run coordinator) {
        assertEquals(undisturbed, told.stream().map(Streams.Told::text).toList(), coordinator::said);
        assertTrue(
                told.stream()
                        .anyMatch(each -> each.last().at("/shoal/recoveries").asInt() > 0),
                coordinator::said);
    }
}
