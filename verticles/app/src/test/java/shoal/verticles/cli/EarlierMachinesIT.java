package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/**
 * Starts a machine on each store in {@code resources/machines}, which the release of its name has written. The expected texts are that
 * release's, from random weights. The stores' keys belong to no machine, and STORE stands for their folder. Symbolic links and the
 * {@code node/known} cache name that folder too, so they are left out.
 */
final class EarlierMachinesIT {
    private static final String PULLED = "http://127.0.0.1:18098/tiny.gguf";
    private static final String ANNS_KEY = "shoal-d5qnk8kdzfjkzc6gk673nj3b7vm195g5";

    /** The default cache of the releases before 0.6. With random weights, {@code int8} changes a text after a few tokens. */
    private static final String F16 = "--set=compute.cache=f16";

    @TempDir
    private Path directory;

    private Testbed testbed;
    private Path store;
    private URI api;

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
        store = directory.resolve("store");
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    @Test
    @Tag("deep")
    @Tag("earlier-stores")
    void theThirdKeepsItsSwarmSettingsAndModels() throws Exception {
        startOn(EarlierVersion.THIRD);
        assertEquals("nfalnjnj", text(ask(PULLED, "Once", 4, "none")));
    }

    @Test
    @Tag("deep")
    @Tag("earlier-stores")
    void theFourthKeepsItsPeopleAdministratorAndAdapterToo() throws Exception {
        startOn(EarlierVersion.FOURTH, F16);
        assertEquals("oh\ufffdiqnfN a\ufffdoh", text(ask(PULLED, "Once upon a time number 0", 8, ANNS_KEY)));
        assertEquals("il\ufffdit\ufffd3\ufffdv\u0001", text(ask("keeper", "Once upon a time number 0", 8, ANNS_KEY)));
        String members = command("members");
        assertTrue(members.matches("(?s).*laptop +8c3ca9ed +standby, admin +offline .*"), members);
        String people = command("people");
        assertTrue(people.matches("(?s).*Ann +chat .*phone.*") && !people.contains("never"), people);
    }

    /** Ben was removed, and Ann's long prompt lies in a kept prefix. Kept answers are only in memory. */
    @Test
    @Tag("deep")
    @Tag("earlier-stores")
    void theFifthKeepsItsRecordsAndPrefixes() throws Exception {
        String ann = "shoal-em5ance8325cbvryj654r4e792zg8fdq";
        String ben = "shoal-3w68tm08gdjwaz9yhmgezd47p1j96xey";
        Computer machine = startOn(EarlierVersion.FIFTH);
        String people = command("people");
        assertTrue(people.matches("(?s).*Ann +chat .*phone.*") && !people.contains("never"), people);
        assertEquals(
                "invalid_api_key", ask(PULLED, "Once", 1, ben).at("/error/code").asString());
        JsonNode reply = ask(PULLED, "Once upon a time number 0. ".repeat(15) + "Once", 8, ann);
        assertEquals("nt\ufffdnfnt\ufffd\ufffdiynt", text(reply));
        assertEquals(288, cachedTokens(reply));
        machine.crash();
        start(F16);
        assertEquals("il\ufffdit\ufffd3\ufffdv\u0001", text(ask("keeper", "Once upon a time number 0", 8, ann)));
        String members = command("members");
        assertTrue(members.matches("(?s).*laptop +f1ea0d40 +standby, admin.* 0\\.5\\.0.*"), members);
    }

    /**
     * Cleo was removed. Ann and Ben each have a conversation in an {@code int8} cache. Ben had cleared his caches before, so his file
     * counts only with the record of that clearing.
     */
    @Test
    @Tag("deep")
    @Tag("earlier-stores")
    void theSixthKeepsItsCachesWithTheirOwnersAndClearings() throws Exception {
        String ann = "shoal-cfwd11spxbhfx3hb3y9kkagpn94r8t7z";
        String ben = "shoal-bzd056k7gbt9tgdjdxxva8j8z9rm38yd";
        String cleo = "shoal-0zq1q5n7625cmn1rgw3fr78pmemfvbrg";
        String annsPrompt = "Once upon a time number 0. ".repeat(15) + "Once";
        String bensPrompt = annsPrompt.replace('0', '3');
        startOn(EarlierVersion.SIXTH);
        assertEquals(
                "invalid_api_key",
                ask(PULLED, "Once", 1, cleo).at("/error/code").asString());
        JsonNode bens = ask(PULLED, bensPrompt, 8, ben);
        assertEquals("ntvntvnf\ufffd\ufffd!", text(bens));
        assertEquals(288, cachedTokens(bens));

        assertEquals(
                1, post("/v1/shoal/me/clear-cache", "{}", ben).path("cleared").asInt());
        JsonNode anns = ask(PULLED, annsPrompt, 8, ann);
        assertEquals("nt\ufffdnfnt\ufffdnfnt\ufffd", text(anns));
        assertEquals(288, cachedTokens(anns));
        try (Stream<Path> kept = Files.list(store.resolve("node/kept"))) {
            assertEquals(1, kept.count(), "a clearing deletes that person's file alone");
        }
        String members = command("members");
        assertTrue(members.matches("(?s).*laptop +affe558d +standby, admin.* 0\\.6\\.0.*"), members);
    }

    /**
     * The desk has pulled a web address and a file of its user, which is gone since. It mirrors a model of the laptop, which is off. A list
     * is written anew from what the machine has read of it, so a field that it could not read would be lost.
     */
    @Test
    @Tag("promise")
    void theSeventhKeepsItsMirrorsAbsencesPullsAndSources() throws Exception {
        unpack(EarlierVersion.SEVENTH);
        JsonNode mirrored = records("mirrored");
        JsonNode absences = records("absences");
        JsonNode pulled = records("pulled");
        JsonNode sources = records("sources");
        // A second entry, of a later time, makes the machine write the list anew.
        String later = absences.get(0).toString().replace("1799501297119", "1799501297120");
        Files.writeString(store.resolve("models/absences.json"), "[" + absences.get(0) + "," + later + "]");
        Computer desk = start();

        assertEquals("oh\ufffdiqnfN\u0006y\u0006", text(ask(PULLED, "Once upon a time number 0", 8, "none")));
        assertEquals("o\ufffdakoerakoak", text(ask("theirs.gguf", "Once upon a time number 0", 8, "none")));
        JsonNode copies = desk.get("/v1/shoal/members").at("/copies/2");
        assertEquals("\"theirs.gguf\" [\"desk\"]", copies.path("model") + " " + copies.path("mirrors"));
        command("pull", Checkout.MODEL.toString());

        assertEquals(mirrored, records("mirrored"));
        assertEquals(absences, records("absences"), "the laptop's 24 hours do not begin anew");
        assertEquals(2, records("pulled").size());
        for (String field : List.of("/0/name", "/0/hash", "/0/path")) {
            assertEquals(pulled.at(field), records("pulled").at(field));
        }
        assertEquals(3, records("sources").size());
        assertEquals(sources.get(0), records("sources").get(0));
        assertFalse(desk.said().contains("is damaged"), desk::said);
    }

    private JsonNode records(String name) {
        return Checkout.JSON.readTree(store.resolve("models/" + name + ".json"));
    }

    private static int cachedTokens(JsonNode reply) {
        return reply.at("/usage/prompt_tokens_details/cached_tokens").asInt();
    }

    private Computer startOn(EarlierVersion version, String... options) throws IOException {
        unpack(version);
        return start(options);
    }

    private void unpack(EarlierVersion version) throws IOException {
        version.unpack("machines", store);
        for (String name : List.of("models/files.json", "models/pulled.json")) {
            Path file = store.resolve(name);
            if (Files.exists(file)) {
                Files.writeString(file, Files.readString(file).replace("STORE", store.toString()));
            }
        }
    }

    private Computer start(String... options) {
        JsonNode owner = Checkout.JSON.readTree(store.resolve("swarm.json")).required("owner");
        Computer machine = testbed.on("up")
                .up(Stream.concat(Stream.of("--store=" + store, "--set=compute.device=cpu"), Stream.of(options))
                        .toArray(String[]::new));
        api = URI.create(machine.api());
        assertEquals(owner, Checkout.JSON.readTree(store.resolve("swarm.json")).path("owner"));
        assertEquals("2147483648", command("config", "get", "memory"));
        return machine;
    }

    private static String text(JsonNode reply) {
        return reply.at("/choices/0/text").asString(reply.toString());
    }

    private JsonNode ask(String model, String prompt, int tokens, String key) throws IOException, InterruptedException {
        JsonNode body = Checkout.JSON
                .createObjectNode()
                .put("model", model)
                .put("prompt", prompt)
                .put("max_tokens", tokens)
                .put("temperature", 0);
        return post("/v1/completions", body.toString(), key);
    }

    private JsonNode post(String path, String body, String key) throws IOException, InterruptedException {
        HttpRequest request = HttpRequest.newBuilder(api.resolve(path))
                .timeout(Duration.ofMinutes(2))
                .headers("Content-Type", "application/json", "Authorization", "Bearer " + key)
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
        try (var http =
                HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build()) {
            String reply =
                    http.send(request, HttpResponse.BodyHandlers.ofString()).body();
            return Checkout.JSON.readTree(reply);
        }
    }

    private String command(String... words) {
        Run command = testbed.on("command")
                .attempt(Stream.concat(Stream.of(words), Stream.of("--store=" + store))
                        .toArray(String[]::new));
        assertEquals(0, command.awaitExit(), command::said);
        return command.out().strip();
    }
}
