package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Semaphore;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.hub.LocalHub;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A second pull finds what has changed at a model's source, and a model outlives the moves of its disk. */
@Tag("pulls")
final class SourcesStoryTest {
    private static final String ON_HUB = "hf.co/" + LocalHub.REPOSITORY;

    @TempDir
    private Path directory;

    private final LocalHub hub = new LocalHub();

    /** By the path and query of their addresses. */
    private final Map<String, byte[]> files = new ConcurrentHashMap<>();

    private final List<String> downloads = new CopyOnWriteArrayList<>();
    private HttpServer server;
    private String web;
    private Testbed testbed;
    private Computer desk;

    /** A download stalls before its last byte until this is complete, unless it is a set's first part. */
    private volatile CompletableFuture<Void> lastBytes = CompletableFuture.completedFuture(null);

    @BeforeEach
    void begin() throws IOException {
        server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
        server.setExecutor(Thread::startVirtualThread);
        server.createContext("/", exchange -> {
            try (exchange) {
                byte[] file = files.get(exchange.getRequestURI().toString());
                if (file == null) {
                    exchange.sendResponseHeaders(404, -1);
                    return;
                }
                exchange.getResponseHeaders().add("ETag", "\"" + Arrays.hashCode(file) + "\"");
                if ("bytes=0-0".equals(exchange.getRequestHeaders().getFirst("Range"))) {
                    exchange.getResponseHeaders().add("Content-Range", "bytes 0-0/" + file.length);
                    exchange.sendResponseHeaders(206, 1);
                    exchange.getResponseBody().write(file[0]);
                } else {
                    boolean isFirstPart = exchange.getRequestURI().getPath().contains("-00001-of-");
                    CompletableFuture<Void> stall = isFirstPart ? CompletableFuture.completedFuture(null) : lastBytes;
                    downloads.add(exchange.getRequestURI().toString());
                    exchange.sendResponseHeaders(200, file.length);
                    exchange.getResponseBody().write(file, 0, file.length - 1);
                    exchange.getResponseBody().flush();
                    stall.join();
                    exchange.getResponseBody().write(file[file.length - 1]);
                }
            }
        });
        server.start();
        web = "http://127.0.0.1:" + server.getAddress().getPort();
        testbed = Checkout.story(directory)
                .variable("HF_ENDPOINT", hub.endpoint())
                .variable("HF_HUB_OFFLINE", "0");
        desk = testbed.on("desk")
                .variable("HF_HUB_CACHE", directory.resolve("disk/hub").toString());
    }

    @AfterEach
    void end() {
        lastBytes.complete(null);
        server.stop(0);
        hub.close();
        testbed.close();
    }

    private JsonNode show(String model) {
        return Checkout.JSON.readTree(desk.request("POST", "/api/show", "{\"model\":\"" + model + "\"}")
                .body());
    }

    private String digest(String model) {
        return show(model).required("digest").asString();
    }

    private boolean answers(String model) {
        return desk.request(
                        "POST", "/v1/completions", "{\"model\":\"" + model + "\",\"prompt\":\"Once\",\"max_tokens\":2}")
                .body()
                .contains("\"choices\"");
    }

    @Test
    void addressesThatDifferInTheirQueryAreTwoModelsAndAnUpdateKeepsTheSystemPrompt() throws Exception {
        String law = "/download?id=law&token=SECRET";
        String cooking = "/download?id=cooking&token=SECRET";
        files.put(law, Checkout.variant(1));
        files.put(cooking, Checkout.variant(2));
        desk.up("--log-level=debug").awaitStart();
        desk.command("pull", web + law);
        assertTrue(show(web + cooking).has("error"));
        desk.command("run", web + cooking, "Once", "--tokens=1");
        String first = digest(web + law);
        assertEquals(first, digest(web + "/download"));
        assertNotEquals(first, digest(web + cooking));

        desk.command("cp", web + law, web + "/download", "--system", "Be brief.");
        desk.command("pull", web + law, web + cooking);
        assertEquals(List.of(law, cooking), downloads);
        files.put(law, Checkout.variant(3));
        desk.command("pull", web + law);
        assertNotEquals(first, digest(web + law));
        assertEquals("Be brief.", show(web + law).path("system").asString());
        assertEquals(2, desk.get("/v1/shoal/models").path("models").size());
        assertFalse((desk.command("list", "--json") + desk.said()).contains("SECRET"));
    }

    private Run stalledUpdate(String path, int variant) throws Exception {
        lastBytes = new CompletableFuture<>();
        int before = downloads.size();
        files.put(path, Checkout.variant(variant));
        Run pull = desk.start("pull", web + path);
        Testbed.await(() -> downloads.size() > before, pull::said);
        return pull;
    }

    private boolean hasFile(String start) throws IOException {
        try (Stream<Path> all = Files.walk(desk.home)) {
            return all.anyMatch(file -> file.getParent().endsWith("downloads")
                    && file.getFileName().toString().startsWith(start));
        }
    }

    @Test
    void whatHappensDuringAnUpdateIsKeptOrFailsIt() throws Exception {
        files.put("/team.gguf", Checkout.variant(1));
        files.put("/old.gguf", Checkout.variant(2));
        desk.up().awaitStart();
        desk.command("pull", web + "/team.gguf", web + "/old.gguf");
        String first = digest(web + "/team.gguf");

        Run update = stalledUpdate("/team.gguf", 3);
        desk.command("cp", web + "/team.gguf", web + "/team.gguf", "--system", "Be brief.");
        assertTrue(hasFile("old-"));
        desk.command("rm", web + "/old.gguf");
        Testbed.await(() -> !hasFile("old-"), () -> "a stalled pull keeps another model's file");
        lastBytes.complete(null);
        update.awaitSuccess();
        assertNotEquals(first, digest(web + "/team.gguf"));
        assertEquals("Be brief.", show(web + "/team.gguf").path("system").asString());

        desk.command("cp", web + "/team.gguf", "other");
        update = stalledUpdate("/team.gguf", 4);
        desk.command("cp", "other", web + "/team.gguf");
        assertNotEquals(0, update.awaitExit());
        assertTrue(update.said().contains("changed that name meanwhile"), update::said);
    }

    @Test
    @Tag("deep")
    void aCancelledPullFreesItsFilesWhileAnotherOneStalls() throws Exception {
        List<byte[]> parts = SplitSets.of(Checkout.MODEL);
        files.put("/tales-00001-of-00002.gguf", parts.getFirst());
        files.put("/tales-00002-of-00002.gguf", parts.getLast());
        desk.up().awaitStart();
        var secondPart = new CompletableFuture<Void>();
        lastBytes = secondPart;
        Run pull = desk.start("pull", web + "/tales-00001-of-00002.gguf");
        Testbed.await(() -> downloads.contains("/tales-00002-of-00002.gguf") && hasFile("tales-"), pull::said);
        stalledUpdate("/slow.gguf", 1);

        desk.command("rm", web + "/tales-00001-of-00002.gguf");
        secondPart.complete(null);
        Testbed.await(() -> !hasFile("tales-"), () -> "the first part stays");
    }

    @Test
    @Tag("deep")
    void whatAUserHasGivenANameOutlastsUpAndAnotherFileOfThatName() throws Exception {
        Path law = Files.write(directory.resolve("model.gguf"), Checkout.variant(1));
        Path cooking =
                Files.write(Files.createDirectory(directory.resolve("b")).resolve("model.gguf"), Checkout.variant(2));
        desk.up().awaitStart().command("pull", law.toString());
        desk.command("cp", "model.gguf", "model.gguf", "--system", "Cite the law.");
        String weights = digest("model.gguf");

        Run pull = desk.attempt("pull", cooking.toString());
        assertTrue(pull.said().contains("stays as model-earlier.gguf"), pull::said);
        assertEquals("", show("model.gguf").path("system").asString(""));
        assertEquals("Cite the law.", show("model-earlier.gguf").path("system").asString());
        assertEquals(weights, digest("model-earlier.gguf"));
        assertTrue(answers("model-earlier.gguf"), testbed::said);

        desk.command("cp", "model.gguf", "model.gguf", "--system", "Name a dish.");
        for (int start = 0; start < 2; start++) {
            desk.command("down");
            desk.machine().awaitExit();
            desk.up(cooking.toString()).awaitLine("ready on ");
            assertEquals("Name a dish.", show("model.gguf").path("system").asString());
        }
    }

    @Test
    void aSplitSetComesWholeAndIsRefusedBeforeItsDownloadIfAPartIsMissing() throws Exception {
        List<byte[]> parts = SplitSets.of(Checkout.MODEL);
        files.put("/tales-00001-of-00002.gguf", parts.getFirst());
        files.put("/opaque", parts.getFirst());
        desk.up().awaitStart();
        Run missing = desk.attempt("pull", web + "/tales-00001-of-00002.gguf");
        assertTrue(missing.said().contains("part 2 of 2"), missing::said);
        assertEquals(List.of(), downloads);
        Run lone = desk.attempt("pull", web + "/opaque");
        assertTrue(lone.said().contains("it is one of 2 parts"), lone::said);

        files.put("/tales-00002-of-00002.gguf", parts.getLast());
        desk.command("pull", web + "/tales-00001-of-00002.gguf");
        assertTrue(answers(web + "/tales-00001-of-00002.gguf"), testbed::said);
    }

    @Test
    void anUpdateBringsALateProjectorAndKeepsTheTypeThatWasPulled() throws Exception {
        Path model = directory.resolve("made/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        hub.files.put("seeing-Q8_0.gguf", Files.readAllBytes(model));
        desk.up().awaitStart().command("pull", ON_HUB);
        String pulled = digest(ON_HUB);
        assertFalse(show(ON_HUB).path("capabilities").toString().contains("vision"));

        hub.files.put("seeing-Q4_K_M.gguf", Checkout.variant(1));
        hub.files.put("mmproj-F32.gguf", Files.readAllBytes(model.resolveSibling("mmproj-F32.gguf")));
        Run update = desk.attempt("pull", ON_HUB);
        assertTrue(show(ON_HUB).path("capabilities").toString().contains("vision"), update::said);
        assertEquals(pulled, digest(ON_HUB));

        String file = desk.get("/v1/shoal/models").at("/models/0/file").asString();
        desk.command("pull", ON_HUB);
        assertEquals(file, desk.get("/v1/shoal/models").at("/models/0/file").asString(), "nothing is new");

        desk.command("run", ON_HUB + "?show_file_info=seeing-Q4_K_M.gguf", "Once", "--tokens=1");
        assertNotEquals(pulled, digest(ON_HUB + "?show_file_info=seeing-Q4_K_M.gguf"));
        assertEquals(pulled, digest(ON_HUB));
    }

    @Test
    void aPullThatFailsBeforeItsDownloadWhileNobodyFollowsItStaysInTheList() throws Exception {
        var asked = new Semaphore(0);
        var reply = new Semaphore(0);
        hub.fault = exchange -> {
            asked.release();
            reply.acquire();
            reply.release();
            return LocalHub.status(exchange, 404, "X-Error-Code", "RepoNotFound");
        };
        desk.up().awaitStart();
        Run pull = desk.start("pull", ON_HUB);
        asked.acquire();
        desk.crash(); // No client follows the pull that the next start goes on with.
        desk.restart().awaitStart();
        reply.release();
        desk.awaitOutput(ON_HUB + " was not pulled: ", "list");
        assertNotEquals(0, pull.awaitExit());
        desk.command("rm", ON_HUB);
        assertFalse(desk.command("list").contains(ON_HUB));
        assertNotEquals(0, desk.attempt("pull", ON_HUB).awaitExit());
        assertFalse(desk.command("list").contains(ON_HUB), "a client that was told needs no trace");
    }

    @Test
    @DisabledOnOs(OS.WINDOWS)
    void modelsOutliveAMovedStoreAMovedCacheAndADiskThatComesLate() throws Exception {
        files.put("/tales.gguf", Checkout.variant(1));
        hub.files.put("other.gguf", Checkout.variant(2));
        Path store = directory.resolve("store");
        desk.variable("SHOAL_STORE", store.toString()).up().awaitStart().command("pull", web + "/tales.gguf", ON_HUB);
        desk.command("down");
        desk.machine().awaitExit();
        files.clear();
        hub.files.clear();

        Path moved = Files.move(store, directory.resolve("moved"));
        Path disk = Files.move(directory.resolve("disk"), directory.resolve("larger"));
        desk.variable("SHOAL_STORE", moved.toString())
                .variable("HF_HUB_CACHE", disk.resolve("hub").toString())
                .up()
                .awaitStart();
        assertTrue(answers(web + "/tales.gguf") && answers(ON_HUB), testbed::said);
        desk.command("down");
        desk.machine().awaitExit();

        Path unplugged = Files.move(disk, directory.resolve("unplugged"));
        desk.up().awaitStart();

        desk.awaitOutput(disk + " is missing", "list", "--json");
        assertFalse(Files.exists(disk), "nothing is written where the disk belongs");
        Files.move(unplugged, disk);
        testbed.await(() -> answers(ON_HUB));
    }

    @Test
    void ownFilesAnswerAfterARestoreOfWhatTheManualLists() throws Exception {
        Path store = directory.resolve("store");
        Path own = Files.write(directory.resolve("own.gguf"), Checkout.variant(1));
        desk.up("--store=" + store).awaitStart().command("pull", own.toString(), "--store=" + store);
        desk.command("down", "--store=" + store);
        desk.machine().awaitExit();
        try (Stream<Path> all = Files.walk(store)) {
            for (Path file : all.filter(each -> !Files.isDirectory(each)).toList()) {
                if (!file.startsWith(store.resolve("swarms"))
                        && !file.toString().matches(".*(swarm\\.json|settings\\.json|\\.pem)")) {
                    Files.delete(file);
                }
            }
        }
        desk.up("--store=" + store).awaitStart();
        assertTrue(answers("own.gguf"), testbed::said);
    }

    @Test
    @DisabledOnOs(OS.WINDOWS)
    void aCacheThatIsALinkToNothingIsNamed() throws Exception {
        hub.files.put("tales.gguf", Checkout.variant(1));
        Files.createSymbolicLink(directory.resolve("disk"), directory.resolve("unplugged"));
        Run pull = desk.up().awaitStart().attempt("pull", ON_HUB);
        assertTrue(pull.said().contains("which does not exist. Plug in or mount that disk"), pull::said);
        assertEquals(List.of(), hub.downloads());
    }
}
