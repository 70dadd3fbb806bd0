package shoal.verticles.launcher;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.vertx.core.Vertx;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.KernelChoice;
import shoal.bridge.kernel.KernelSettings;
import shoal.bridge.kernel.Kernels;
import shoal.codec.base.Endpoint;
import shoal.codec.base.Hash256;
import shoal.codec.metainfo.BlockHasher;
import shoal.codec.wire.Protocol;
import shoal.codec.wire.Role;
import shoal.codec.wire.Sampling;
import shoal.core.prefix.StateKind;
import shoal.core.serving.Users;
import shoal.engine.generate.GenerationRequest;
import shoal.engine.generate.LocalGenerator;
import shoal.engine.make.FileType;
import shoal.engine.make.RandomModel;
import shoal.engine.make.Recipe;
import shoal.engine.model.ModelFile;
import shoal.engine.model.StageArithmetic;
import shoal.engine.model.StageSettings;
import shoal.engine.prefix.PrefixFile;
import shoal.verticles.bus.BusAddresses;
import shoal.verticles.bus.JobMessage;
import shoal.verticles.client.BlockingWait;
import shoal.verticles.disk.KvCacheFolder;
import shoal.verticles.environment.Environment;
import shoal.verticles.identity.Identity;
import shoal.verticles.pieces.CapturedLog;
import shoal.verticles.prefix.RemotePrefillClient;
import shoal.verticles.quic.QuicEndpoint;
import shoal.verticles.store.FileHasher;
import shoal.verticles.store.StoredFile;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** A recurrent model in a swarm with the shipped profiles: its prefixes outlive all processes, travel, and are read for others. */
@Timeout(300)
class KeptPrefixSwarmTest {
    /** So long that it comes from the disks again if the layers move meanwhile. */
    private static final List<Integer> PROMPT =
            new Random(1).ints(1040, 3, 200).boxed().toList();

    /** Its last snapshot lies at the last page boundary before the end of a chat template. */
    private static final int KEPT = 1024;

    @TempDir
    Path directory;

    private final CapturedLog log = new CapturedLog();
    private URI completions;
    private Machine coordinator;
    private Path model;

    @BeforeEach
    void writeModel() throws IOException {
        model = Files.createDirectory(directory.resolve("seeds")).resolve("hybrid.gguf");
        RandomModel.write(Recipe.of("qwen35-tiny"), FileType.Q8_0, false, 1, model, _ -> {});
    }

    @AfterEach
    void closeLog() {
        log.close();
    }

    @Test
    void aPrefixOutlivesItsProcessesAndGoesToASecondNode() throws Exception {
        JsonNode first;
        try (LocalSwarm swarm = swarm(1, "a")) {
            first = post();
            assertEquals(0, cached(first));
            log.awaitLine("layers 0-\\d+: a prefix of " + KEPT + " tokens is kept on the disk");
            readsForOthers(swarm.bootstrap(), CacheType.INT8);
            readsForOthers(swarm.bootstrap(), CacheType.F16);
        }
        try (var _ = swarm(2, "a", "b")) {
            JsonNode again = post();
            assertEquals(KEPT, cached(again));
            assertEquals(first.get("choices"), again.get("choices"));
            assertTrue(
                    log.rest().stream().anyMatch(line -> line.contains("kept prefix came from node")),
                    log.rest()::toString);
            assertTrue(
                    log.rest().stream().noneMatch(line -> line.contains(StoredFile.LOAN) && line.contains("Seeding")));
            try (PrefixFile lent = PrefixFile.open(kept("b"))) {
                assertEquals(List.of(), lent.header().tokens());
                assertTrue(
                        lent.header().layers().count()
                                < Recipe.of("qwen35-tiny").layers(),
                        "only its own layers");
            }
        }
    }

    @Test
    void aPersonFindsTheirOwnFilesAndMadeOnesButNobodyElses() throws Exception {
        String written = ".* is kept on the disk";
        Path common;
        try (var _ = swarm(1, "a")) {
            post();
            log.awaitLine(written);
            common = kept("a");
            assertEquals(0, cachedFor("ann"));
            log.awaitLine(written);
            onlyItsPersonFindsAnAnswerInTheJournal();
        }
        Path aside = Files.move(common, directory.resolve("aside"));
        try (var _ = swarm(1, "a")) {
            assertEquals(List.of(KEPT, 0, 0), List.of(cachedFor("ann"), cachedFor("ben"), cached(post())));
            Files.move(aside, Files.createDirectories(directory.resolve("made")).resolve("for-all.prefix"));
            assertEquals(KEPT, cachedFor("cem"));
        }
    }

    private int cachedFor(String person) {
        return cached(JsonMapper.shared()
                .readTree(new AsUser(coordinator.running(), Users.PERSON + person)
                        .ask("/v1/completions", "{'max_tokens':1,'prompt':" + PROMPT + "}")));
    }

    private void onlyItsPersonFindsAnAnswerInTheJournal() {
        String ann = Users.PERSON + "ann";
        String id = new AsUser(coordinator.running(), Users.behind("one", ann))
                .ask(
                        "/v1/completions",
                        "{'max_tokens':1,'prompt':[5],'stream':true,'stream_options':{'resumable':true}}")
                .replaceFirst("(?s).*?\"id\":\"([^\"]+).*", "$1");
        assertEquals(
                List.of(Users.behind("one", ann), ann),
                Stream.of(Users.behind("one", ann), ann, Users.behind("two", ann), Users.PERSON + "ben", "127.0.0.1")
                        .filter(user -> coordinator
                                        .running()
                                        .bus()
                                        .ask(BusAddresses.JOURNAL, new JobMessage.AskJournal(id, user))
                                        .await()
                                        .begun()
                                != null)
                        .toList());
    }

    @Tag("deep")
    @Tag("serving")
    @Test
    void aDamagedFileOnlyCostsTheReading() throws Exception {
        JsonNode first;
        try (var _ = swarm(1, "a")) {
            first = post();
            log.awaitLine(".* is kept on the disk");
        }
        byte[] bytes = Files.readAllBytes(kept("a"));
        bytes[bytes.length - 1] ^= 1;
        Files.write(kept("a"), bytes);
        try (var _ = swarm(1, "a")) {
            JsonNode again = post();
            assertEquals(0, cached(again));
            assertEquals(first.get("choices"), again.get("choices"));
            log.awaitLine(".* is damaged: .* It is dropped, and its prompt is read anew.");
            log.awaitLine(".* is kept on the disk");
        }
    }

    /** The rendezvous passes the question on. The asker is declared slow, so that the choice does not depend on a clock. */
    private void readsForOthers(Endpoint rendezvous, CacheType cache) throws IOException {
        Vertx vertx = Vertx.vertx();
        QuicEndpoint client = BlockingWait.await(QuicEndpoint.open(
                vertx,
                Identity.create(),
                new QuicEndpoint.Settings(null, List.of(), Role.CLIENT, "", null, "test", Protocol.CURRENT)));
        try (ModelFile file = ModelFile.open(model);
                Kernels kernels = KernelChoice.open(new KernelSettings(KernelSettings.CPU, 1))
                        .kernels();
                var generator = LocalGenerator.open(file, new StageSettings(kernels, 2 * KEPT, cache))) {
            var request = GenerationRequest.of(
                    PROMPT.stream().mapToInt(Integer::intValue).toArray(), 4, Sampling.GREEDY.withLogprobs(1));
            var expected = new ArrayList<LocalGenerator.Token>();
            generator.generate(request, expected::add);
            for (Hash256 root :
                    List.of(new FileHasher(BlockHasher.plain()).hash(model).piecesRoot(), Hash256.ZERO)) {
                var outcomes = new ArrayList<RemotePrefillClient.Outcome>();
                var kind = new StateKind(root, StageArithmetic.of(kernels).text(), cache.label());
                generator.takePromptsFrom(new RemotePrefillClient(
                                () -> client.connect(rendezvous),
                                generator.onlyStage(),
                                () -> kind,
                                cache,
                                outcomes::add)
                        .assuming(Duration.ofSeconds(1)));
                var heard = new ArrayList<LocalGenerator.Token>();
                generator.generate(request, heard::add);
                assertEquals(expected, heard);
                assertEquals(
                        root.equals(Hash256.ZERO) ? 0 : KEPT,
                        outcomes.getFirst().tokens(),
                        outcomes::toString);
                assertTrue(outcomes.getFirst().exact());
            }
        } finally {
            BlockingWait.close(client, vertx);
        }
    }

    /** A loan that is on its way has its files in the same folder. */
    private Path kept(String node) throws IOException {
        try (Stream<Path> files = Files.list(directory.resolve(node).resolve("kept"))) {
            return files.filter(file -> file.toString().endsWith(KvCacheFolder.KEPT))
                    .findFirst()
                    .orElseThrow();
        }
    }

    private LocalSwarm swarm(int stages, String... nodes) throws Exception {
        var swarm = new LocalSwarm(Environment.ofProcess(), directory, "test");
        start(swarm, Role.RENDEZVOUS, "rendezvous", "store.seedDirectory=" + model.getParent());
        for (String node : nodes) {
            start(
                    swarm,
                    Role.NODE,
                    node,
                    "compute.device=cpu",
                    "compute.threads=1",
                    "prefill.serve=true",
                    "prefix.madeDirectory=" + directory.resolve("made"));
        }
        coordinator = start(
                swarm,
                Role.COORDINATOR,
                "coordinator",
                "api.port=0",
                "coordinator.nodes=" + stages,
                "coordinator.warmUpSeconds=0");
        swarm.awaitServing(coordinator);
        completions = URI.create(coordinator.api() + "/completions");
        return swarm;
    }

    private static Machine start(LocalSwarm swarm, Role role, String name, String... keys) throws Exception {
        return swarm.start(role, name, profile -> {
            profile.set("quic.port=0")
                    .set("cluster.name=kept-prefixes")
                    .set("cluster.eventBus=false")
                    .set("prefix.minTokens=256");
            List.of(keys).forEach(profile::set);
        });
    }

    private static int cached(JsonNode answer) {
        return answer.requiredAt("/usage/prompt_tokens_details/cached_tokens").asInt();
    }

    private JsonNode post() throws Exception {
        var body = Map.of("prompt", PROMPT, "max_tokens", 8, "temperature", 0, "logprobs", 3);
        try (var http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            var answer = http.send(
                    HttpRequest.newBuilder(completions)
                            .header("Content-Type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofString(
                                    JsonMapper.shared().writeValueAsString(body)))
                            .build(),
                    HttpResponse.BodyHandlers.ofString());
            assertEquals(200, answer.statusCode(), answer::body);
            return JsonMapper.shared().readTree(answer.body());
        }
    }
}
