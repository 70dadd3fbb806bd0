package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.BufferedReader;
import java.io.File;
import java.io.IOException;
import java.io.InputStreamReader;
import java.io.UncheckedIOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.codec.base.Hash256;
import shoal.core.models.ModelEntry;
import shoal.verticles.TinyModels;
import shoal.verticles.config.Home;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.hub.SmallCheckpoint;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.membership.LocalSwarmRecords;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** Models come and go in swarms, each machine with a cache of its own, from a hub on loopback. */
@Timeout(600)
@Tag("pulls")
final class PullStoryTest {
    private static final String NAME = "hf.co/" + LocalHub.REPOSITORY;
    private static final String NAMED = String.valueOf(Checkout.MODEL.getFileName());

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();
    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final Set<Thread> heldBack = ConcurrentHashMap.newKeySet();
    private Testbed testbed;

    @BeforeEach
    void open() throws IOException {
        testbed = Checkout.story(directory).withPatience(Duration.ofSeconds(90));
        testbed.variable("HF_ENDPOINT", hub.endpoint());
        testbed.variable("HF_HUB_OFFLINE", "0");
        testbed.variable("HF_HUB_DISABLE_IMPLICIT_TOKEN", "1");
    }

    @AfterEach
    void close() {
        http.shutdownNow();
        hub.close();
        testbed.close();
    }

    @Test
    void theListChangesWhileTheOwnerIsOff() throws Exception {
        byte[] model = Checkout.variant(1);
        hub.files.put("tales.gguf", model);
        Path own = Files.copy(Checkout.MODEL, directory.resolve(NAMED));
        var desk = on("desk").up(own.toString()).awaitStart();
        var laptop = on("laptop").join(desk.firstInvitation()).awaitStart();
        var phone = on("phone").join(desk.invitation("--right", "ask")).awaitStart();
        testbed.await(() -> disk(phone, NAMED, "laptop").path("bytes").asLong(0) == Files.size(own));
        assertEquals(
                Files.size(own), disk(phone, NAMED, "desk").path("linked_bytes").asLong());
        assertFalse(list(phone).path("may_change").asBoolean());
        expect(403, "only to ask", phone, "delete", "{'model':'" + NAMED + "'}");

        desk.crash();
        expect(200, "\"success\"", laptop, "pull", "{'model':'@'}");
        expect(200, "", laptop, "copy", "{'source':'@:latest','destination':'Tales'}");
        expect(200, "", laptop, "delete", "{'model':'@'}");
        expect(200, "", laptop, "delete", "{'model':'" + NAMED + "'}");
        assertEquals(List.of("Tales"), names(phone));
        assertEquals(model.length, disk(phone, "Tales", "laptop").path("bytes").asLong());
        assertTellsAStory(phone, "tales");
        phone.crash();
        LocalSwarmRecords.open(directory.resolve("phone/.shoal/join"))
                .orElseThrow()
                .models()
                .put(ModelEntry.tombstone("Tales", System.currentTimeMillis() + 60_000, ModelEntry.State.REMOVED));
        var edited = on("phone").join().awaitStart();
        assertEquals(List.of("Tales"), names(laptop), "the receiver checks the right too");
        assertEquals(List.of(), names(edited));
        edited.crash();

        var back = on("desk").up().awaitStart();
        testbed.await(() -> names(back).equals(List.of("Tales")));
        laptop.crash();
        testbed.await(
                () -> disk(back, "Tales", "laptop").path("online").toString().equals("false"));
        expect(200, "", back, "delete", "{'model':'tales'}");
        var returned = on("laptop").join().awaitStart();
        testbed.await(() -> largeFiles("laptop").isEmpty());
        assertTrue(Files.exists(own));

        back.crash();
        var bare = on("desk").up().awaitStart();
        assertEquals(List.of(), names(bare));
        bare.crash();
        var again = on("desk").up(own.toString()).awaitStart();
        testbed.await(() -> disk(returned, NAMED, "laptop").path("bytes").asLong(0) == Files.size(own));
        again.crash();
        on("desk")
                .up(Files.write(directory.resolve("other.gguf"), model).toString())
                .awaitStart();
        testbed.await(() -> largeFiles("laptop").equals(List.of("other.gguf")));
    }

    @Test
    void theFirstRequestFindsTheLayersThatAPullHasBrought() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        String memory = "compute.memoryBytes=5500000";
        var desk = on("desk").up("--set", memory).awaitStart();
        var laptop = on("laptop")
                .join(desk.firstInvitation(), "--no-standby", "--set", memory)
                .awaitStart();
        expect(200, "\"success\"", laptop, "pull", "{'model':'@'}");
        long brought = disk(desk, NAME, "desk").path("bytes").asLong(0);
        assertTrue(brought > 1_000_000 && brought < Files.size(Checkout.MODEL), list(desk)::toString);
        assertTellsAStory(desk, "@");
        assertEquals(brought, disk(desk, NAME, "desk").path("bytes").asLong());
    }

    @Test
    void aPullThatARestartHasResumedBringsTheLayersToo() throws Exception {
        publishHeldBack();
        LocalHub.Fault atTheStart = hub.fault;
        var flow = new Semaphore(0);
        hub.fault = exchange -> {
            if (("bytes=" + (2 << 20) + "-").equals(exchange.getRequestHeaders().getFirst("Range"))) {
                flow.acquire();
                flow.release();
            }
            return atTheStart.answer(exchange);
        };
        String memory = "compute.memoryBytes=5500000";
        var desk = on("desk").up("--set", memory).awaitStart();
        var laptop = on("laptop")
                .join(desk.firstInvitation(), "--no-standby", "--set", memory)
                .awaitStart();
        crashDuringAPull(laptop);
        var back = on("laptop").join("--no-standby", "--set", memory).awaitStart();
        testbed.await(() -> row(desk, NAME).path("state").asString("").equals("pulling")
                && !names(back).isEmpty());
        // The desk plans only with the machines that it reaches, and first has to give up its connection from before
        // the crash.
        testbed.await(() ->
                desk.attempt("search", "smollm", "--json").json().path("absent").isEmpty());
        flow.release();
        testbed.await(() -> disk(desk, NAME, "desk").path("bytes").asLong(0) > 1_000_000);
    }

    @Test
    void upStaysAwakeAndWaitsForTheNetworkWhileItDownloads() throws Exception {
        byte[] model = Checkout.variant(1);
        hub.files.put("tales.gguf", model);
        LocalHub.Fault sound = hub.fault;
        hub.fault = exchange -> {
            if (!LocalHub.isDownload(exchange) || exchange.getRequestHeaders().containsKey("Range")) {
                return false;
            }
            hub.fault = later -> LocalHub.status(later, 502, "X", "");
            LocalHub.beginning(exchange, model, 2 << 20);
            return true;
        };
        Path locks = fakeSleepLocks();
        var desk = on("desk").up(NAME);
        testbed.await(() ->
                desk.said().contains("waiting for the network") && (!OS.LINUX.isCurrentOs() || Files.exists(locks)));
        hub.fault = sound;
        assertTellsAStory(desk, "default");
    }

    @Test
    void threeSmallDisksHoldOneModel() throws Exception {
        publishAsSet();
        hub.files.put("large.gguf", Files.readAllBytes(Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf")));
        String quota = "store.quotaBytes=2500000";
        var desk = on("desk").up("--set", quota).awaitStart();
        var laptop = on("laptop").join(desk.firstInvitation(), "--set", quota).awaitStart();
        expect(500, "2.5 MB on laptop", desk, "pull", "{'model':'@:large.gguf','stream':false}");
        assertEquals(List.of(), names(desk));
        var shelf = on("shelf").join(desk.firstInvitation(), "--set", quota).awaitStart();

        expect(200, "\"success\"", laptop, "pull", "{'model':'@:Q8_0'}");
        for (String machine : List.of("desk", "laptop", "shelf")) {
            long bytes = disk(desk, NAME + ":Q8_0", machine).path("bytes").asLong();
            assertTrue(bytes > 1_000_000 && bytes <= 2_500_000, list(desk)::toString);
        }
        hub.fault = exchange -> LocalHub.status(exchange, 404, "X-Error-Code", "RepoNotFound");
        shelf.crash();
        // A report that was sent just before the kill still counts as a sign of life.
        testbed.await(() -> !row(desk, NAME + ":Q8_0").path("state").asString().equals("ready"));
        JsonNode lacking = row(desk, NAME + ":Q8_0");
        assertEquals("incomplete [\"shelf\"]", lacking.path("state").asString() + " " + lacking.path("missing"));
        on("shelf").join("--set", quota).awaitStart();
        testbed.await(() -> row(desk, NAME + ":Q8_0").path("state").asString().equals("ready"));
        assertTellsAStory(desk, "@:Q8_0");
        expect(200, "", desk, "delete", "{'model':'@:Q8_0'}");
        testbed.await(() -> largeFiles("").isEmpty());
    }

    @Test
    void aPullIsSharedAndOutlivesItsClientAndItsProcess() throws Exception {
        Semaphore flow = publishHeldBack();
        Path locks = fakeSleepLocks();
        var desk = on("desk").up("--private").awaitStart();
        var laptop = on("laptop").join(desk.firstInvitation()).awaitStart();

        beginPull(desk).close();
        testbed.await(() -> !OS.LINUX.isCurrentOs() || Files.exists(locks));
        try (BufferedReader second = beginPull(laptop)) {
            flow.release();
            assertEquals("{\"status\":\"success\"}", second.lines().toList().getLast());
        }
        assertEquals(
                1,
                hub.downloads().stream().filter(each -> each.range().isEmpty()).count());
        expect(200, "success", desk, "create", "{'model':'teller','from':'@','system':'Whisper.'}");
        expect(403, "private swarm", laptop, "copy", "{'source':'teller','destination':'other'}");
        assertFalse(Files.readString(
                        LocalSwarmRecords.open(directory.resolve("laptop/.shoal/join"))
                                .orElseThrow()
                                .folder()
                                .resolve("models"),
                        StandardCharsets.ISO_8859_1)
                .contains("Whisper"));
        expect(200, "", laptop, "delete", "{'model':'teller'}");
        expect(200, "", laptop, "delete", "{'model':'@'}");
        testbed.await(() -> largeFiles("").isEmpty());

        try (BufferedReader cancelled = beginPull(desk)) {
            expect(200, "", laptop, "delete", "{'model':'@'}");
            assertTrue(cancelled.lines().toList().getLast().contains("was removed"));
        }
        flow.release();
        testbed.await(() -> largeFiles("").isEmpty());

        crashDuringAPull(desk);
        LocalHub.Fault sound = hub.fault;
        hub.fault = exchange -> LocalHub.status(exchange, 502, "X", "");
        on("desk").up().awaitStart();
        testbed.await(() -> row(laptop, NAME).path("reason").asString("").startsWith("waiting for the network"));
        hub.fault = sound;
        testbed.await(() -> row(laptop, NAME).path("state").asString("").equals("ready"));
        assertTrue(hub.downloads().stream().anyMatch(each -> each.range().equals("bytes=" + (2 << 20) + "-")));
    }

    @Test
    void onlyWhatIsAllowedIsPulledAndOnlyShoalsOwnIsDeleted() throws Exception {
        try (var allowed = new LocalHub();
                var other = new LocalHub()) {
            allowed.files.put("web.gguf", Checkout.variant(2));
            allowed.fault = exchange -> exchange.getRequestURI().getPath().equals("/away")
                    && LocalHub.status(exchange, 302, "Location", other.endpoint() + "/lfs/web.gguf");
            var desk = on("desk")
                    .up("--set", "api.origins=[\"*\"]", "--set", "api.pullOrigins=[\"" + allowed.endpoint() + "\"]")
                    .awaitStart();
            for (String route : List.of("pull", "delete", "copy", "create")) {
                expect(403, "another origin", desk, route, "{'model':'@'}", "Origin", other.endpoint());
            }
            expect(
                    404,
                    "not found",
                    desk,
                    "delete",
                    "{'model':'@'}",
                    "Origin",
                    desk.page().toString());
            expect(200, "api.pullOrigins", desk, "pull", "{'model':'" + other.endpoint() + "/lfs/web.gguf'}");
            expect(200, "api.pullOrigins", desk, "pull", "{'model':'" + allowed.endpoint() + "/away'}");
            assertEquals(List.of(), other.requests);
            String web = allowed.endpoint() + "/lfs/web.gguf";
            expect(200, "\"success\"", desk, "pull", "{'model':'" + web + "?signed=1'}");

            Path own = Files.copy(Checkout.MODEL, directory.resolve("own.gguf"));
            expect(403, "shoal pull PATH", desk, "pull", "{'model':'" + own + "'}", LocalProof.HEADER, "guess");
            expect(
                    200,
                    "\"success\"",
                    desk,
                    "pull",
                    "{'model':'" + own + "'}",
                    LocalProof.HEADER,
                    LocalProof.value(new LocalSecret(new Home(desk.home), desk.home)));

            byte[] model = Checkout.variant(1);
            hub.files.putAll(SmallCheckpoint.files(1));
            hub.files.put("tales.gguf", model);
            Path blobs = Files.createDirectories(directory.resolve("desk/hub/models--owner--model/blobs"));
            Path foreign = Files.write(blobs.resolve(Hash256.sha256(model).toHex()), model);
            expect(200, "\"success\"", desk, "pull", "{'model':'@:tales.gguf'}");
            expect(200, "\"success\"", desk, "pull", "{'model':'@:Q8_0'}");
            assertTrue(disk(desk, NAME + ":Q8_0", "desk").path("source_bytes").asLong() > 0);
            expect(200, "", desk, "delete", "{'model':'@:Q8_0','sources_only':true}");
            testbed.await(() ->
                    List.of(foreign.toFile()).equals(List.of(blobs.toFile().listFiles())));
            assertEquals("ready", row(desk, NAME + ":Q8_0").path("state").asString());

            assertEquals(List.of(NAME + ":Q8_0", NAME + ":tales.gguf", web, "own.gguf"), names(desk));
            for (String name : names(desk)) {
                expect(200, "", desk, "delete", "{'model':'" + name + "'}");
            }
            testbed.await(() -> largeFiles("").equals(List.of(String.valueOf(foreign.getFileName()), "own.gguf")));
        }
    }

    @Test
    void aSetAndACopyOfADroppedModelRunAfterARestart() throws Exception {
        publishAsSet();
        var first = on("desk")
                .up(Files.write(directory.resolve("first.gguf"), Checkout.variant(1))
                        .toString())
                .awaitStart();
        testbed.await(() -> disk(first, "first.gguf", "desk").has("bytes")); // It is hashed after the start.
        expect(200, "", first, "copy", "{'source':'first.gguf','destination':'twin'}");
        expect(200, "\"success\"", first, "pull", "{'model':'@'}");
        expect(200, "", first, "copy", "{'source':'@','destination':'set'}");
        first.crash();
        var desk = on("desk")
                .up(Files.write(directory.resolve("second.gguf"), Checkout.variant(2))
                        .toString())
                .awaitStart();
        assertEquals(List.of("second.gguf", NAME, "set", "twin"), names(desk));
        for (String name : List.of("@", "set", "twin")) {
            assertTellsAStory(desk, name);
            expect(200, "", desk, "delete", "{'model':'" + name + "'}");
        }
        testbed.await(() -> largeFiles("").equals(List.of("first.gguf", "second.gguf")));
    }

    @Test
    void aRemovalSparesWhatAPersonOrAnotherStoreHasAndNoStrangerOrdersOne() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        Path placed = Files.write(
                Files.createDirectories(directory.resolve("laptop-store/node/shards"))
                        .resolve("mine.gguf"),
                Checkout.variant(1));
        var desk = on("desk").up().awaitStart();
        var second = on("second")
                .variable("HOME", desk.home.toString())
                .variable("HF_HUB_CACHE", desk.home + "/hub")
                .up("--store=second-store")
                .awaitStart();
        var laptop = on("laptop")
                .join(
                        desk.firstInvitation(),
                        "--store",
                        directory.resolve("laptop-store").toString())
                .awaitStart();
        expect(200, "success", desk, "pull", "{'model':'@'}");
        expect(200, "success", second, "pull", "{'model':'@'}");
        testbed.await(() -> disk(desk, NAME, "laptop").path("linked_bytes").asLong(0) > 0);
        expect(403, "", desk, "copy", "{'source':'@','destination':'other'}", "Shoal-Door", "a member");

        expect(200, "", laptop, "delete", "{'model':'@'}");
        testbed.await(() -> names(desk).isEmpty());
        assertTellsAStory(second, NAME);
        assertTrue(Files.exists(placed));
        assertEquals(1, largeFiles("desk/hub").size());
        expect(200, "", second, "delete", "{'model':'@'}");
        testbed.await(() -> largeFiles("desk/hub").isEmpty());
    }

    @Test
    void theHubStandsInForThePullerAndAProjectorComesAlong() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        var desk = on("desk").up().awaitStart();
        var laptop = on("laptop").join(desk.firstInvitation()).awaitStart();
        expect(200, "\"success\"", laptop, "pull", "{'model':'@'}");
        testbed.await(() -> disk(desk, NAME, "desk").has("bytes"));
        laptop.crash();
        assertTellsAStory(desk, "@");

        Path published = directory.resolve("published");
        TinyModels.writeSeeing(0, published.resolve("seeing.gguf"));
        for (String file : published.toFile().list()) {
            hub.files.put(file, Files.readAllBytes(published.resolve(file)));
        }
        expect(200, "\"success\"", desk, "pull", "{'model':'@:seeing.gguf'}");
        String picture = Base64.getEncoder().encodeToString(Files.readAllBytes(TinyModels.ofImages("square.png")));
        expect(
                200,
                "\"done\":true",
                desk,
                "generate",
                "{'model':'@:seeing.gguf','prompt':'What?','images':['" + picture + "'],'options':{'num_predict':2}}");
    }

    @Test
    @Tag("deep")
    void ollamasOwnClientsManageModels() throws Exception {
        Path ollama = Path.of(
                System.getenv().getOrDefault("XDG_CACHE_HOME", System.getProperty("user.home") + "/.cache"),
                "shoal-ci/ollama-0.24.0/bin/ollama");
        assumeTrue(Files.exists(ollama), ollama + " is missing; .ci/install.sh ollama installs it");
        hub.files.put("tales.gguf", Checkout.variant(1));
        var variables = Map.of(
                "OLLAMA_HOST",
                on("desk").up().awaitStart().page().toString(),
                "OLLAMA",
                ollama.toString(),
                "MODEL",
                NAME,
                "PYTHONPATH",
                ClientPrograms.installPip().toString());
        String report = ClientPrograms.run(
                directory, ClientPrograms.SOURCES, variables, List.of("python3", "test_managing.py"));
        assertTrue(report.contains("\nOK"), report);
    }

    /** Returns the file that appears when a machine has asked to stay awake. Like a service's, its request to block sleep is refused. */
    private Path fakeSleepLocks() throws IOException {
        Path tools = Files.createDirectories(directory.resolve("tools"));
        Path script = Files.writeString(
                tools.resolve("systemd-inhibit"),
                "#!/bin/sh\n[ \"$1\" = --what=idle ] && touch \"$0.held\" && exec cat\n");
        assertTrue(script.toFile().setExecutable(true));
        testbed.variable("PATH", tools + File.pathSeparator + System.getenv("PATH"));
        return tools.resolve("systemd-inhibit.held");
    }

    /** Each download from the start stops after 2 MiB, until it gets a permit of the semaphore. */
    private Semaphore publishHeldBack() throws IOException {
        byte[] model = Checkout.variant(1);
        hub.files.put("tales.gguf", model);
        var flow = new Semaphore(0);
        hub.fault = exchange -> {
            if (!LocalHub.isDownload(exchange) || exchange.getRequestHeaders().containsKey("Range")) {
                return false;
            }
            heldBack.add(Thread.currentThread());
            try {
                LocalHub.beginning(exchange, model, 2 << 20);
                flow.acquire();
            } finally {
                heldBack.remove(Thread.currentThread());
            }
            exchange.getResponseBody().write(model, 2 << 20, model.length - (2 << 20));
            return true;
        };
        return flow;
    }

    /** Within the JVM a download outlives its machine until the server sends or hangs up, so the hub hangs up. */
    private void crashDuringAPull(Computer machine) throws Exception {
        beginPull(machine).close();
        machine.crash();
        heldBack.forEach(Thread::interrupt);
    }

    /** The bundled model in two parts, as the hub has all large ones. */
    private void publishAsSet() throws IOException {
        List<byte[]> parts = SplitSets.of(Checkout.MODEL);
        hub.files.put("tales-Q8_0-00001-of-00002.gguf", parts.getFirst());
        hub.files.put("tales-Q8_0-00002-of-00002.gguf", parts.getLast());
    }

    /** A computer whose cache of the hub is easy to find. */
    private Computer on(String name) {
        return testbed.on(name)
                .variable("HF_HUB_CACHE", directory.resolve(name, "hub").toString());
    }

    /** @param body with single quotes, and @ for the hub's repository */
    private static HttpRequest.Builder request(Computer machine, String route, String body) {
        return HttpRequest.newBuilder(URI.create(machine.page() + "/api/" + route))
                .header("Content-Type", "application/json")
                .method(
                        route.equals("delete") ? "DELETE" : "POST",
                        HttpRequest.BodyPublishers.ofString(
                                body.replace('\'', '"').replace("@", NAME)));
    }

    private void expect(int status, String text, Computer machine, String route, String body, String... headers)
            throws Exception {
        HttpRequest.Builder request = request(machine, route, body);
        var answer = http.sendAsync(
                        (headers.length == 0 ? request : request.headers(headers)).build(),
                        HttpResponse.BodyHandlers.ofString())
                .completeOnTimeout(null, 90, TimeUnit.SECONDS)
                .get();
        assertNotNull(answer, testbed::said);
        assertTrue(
                answer.statusCode() == status && answer.body().contains(text),
                () -> body + ": " + answer.statusCode() + " " + answer.body() + machine.said());
    }

    private void assertTellsAStory(Computer machine, String model) throws Exception {
        expect(
                200,
                " time",
                machine,
                "generate",
                "{'model':'" + model
                        + "','prompt':'Once upon a','raw':true,'stream':false,'options':{'temperature':0,'num_predict':4}}");
    }

    /** Returns the rest of its lines, once the first 2 MiB are there. */
    private BufferedReader beginPull(Computer machine) throws Exception {
        var lines = new BufferedReader(new InputStreamReader(
                http.send(request(machine, "pull", "{'model':'@'}").build(), HttpResponse.BodyHandlers.ofInputStream())
                        .body(),
                StandardCharsets.UTF_8));
        assertTrue(lines.lines().anyMatch(line -> line.contains("\"completed\":" + (2 << 20))), machine::said);
        return lines;
    }

    private static JsonNode list(Computer machine) {
        return machine.get("/v1/shoal/models");
    }

    private List<String> names(Computer machine) throws Exception {
        return list(machine).required("models").findValuesAsString("name");
    }

    private JsonNode row(Computer machine, String model) throws Exception {
        return find(list(machine).path("models"), "name", model);
    }

    private JsonNode disk(Computer asked, String model, String machine) throws Exception {
        return find(row(asked, model).path("disks"), "machine", machine);
    }

    private static JsonNode find(JsonNode rows, String field, String value) {
        return rows.valueStream()
                .filter(row -> row.path(field).asString().equals(value))
                .findFirst()
                .orElse(Checkout.JSON.missingNode());
    }

    /** The names of the files that have weights. */
    private List<String> largeFiles(String machine) throws IOException {
        try (Stream<Path> files = Files.find(
                directory.resolve(machine),
                9,
                (path, file) -> file.isRegularFile()
                        && (file.size() > 1 << 20 || path.toString().endsWith(".gguf")))) {
            return files.map(file -> String.valueOf(file.getFileName()))
                    .sorted()
                    .toList();
        } catch (UncheckedIOException deletedMeanwhile) {
            return largeFiles(machine);
        }
    }
}
