package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.Socket;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicReference;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Conditions;
import shoal.verticles.TinyModels;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** The owner sees and cancels requests. Only the attic has memory, for one model, and its slow link makes an answer last for minutes. */
@Tag("stories")
final class RequestsStoryTest {
    private static final String KEY = "X-Api-Key";
    private static final String MODEL = "stories-q8_0.gguf";
    private static final String NO_MEMORY = "--set=compute.memoryBytes=1000";
    private static final String TEXTS = "/v1/completions";
    private static final String KEPT = "/v1/shoal/streams/kept-" + "1".repeat(32);
    private static final String LONG =
            "{\"model\":\"" + MODEL + "\",\"prompt\":\"Marigold\",\"max_tokens\":480,\"ignore_eos\":true}";
    private static final String STREAM = LONG.replace("}", ",\"stream\":true,\"stream_options\":{\"resumable\":true}}");
    private static final Conditions SLOW = Conditions.of(0, 100);

    private Testbed testbed;
    private Computer desk;
    private Computer attic;
    private String ann;
    private String ben;

    @BeforeEach
    void begin(@TempDir Path directory) throws Exception {
        testbed = Checkout.storyWithLinks(directory).withOptions("--log-level=info");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private void start(String... options) {
        desk = testbed.on("desk")
                .up(Stream.concat(Stream.of(options), Stream.of(Checkout.WITHOUT_DRAFTS))
                        .toArray(String[]::new));
        attic = testbed.on("attic")
                .join(desk.invitation(), "--no-standby", "--set=compute.memoryBytes=11000000")
                .awaitStart();
        desk.command("pull", Checkout.MODEL.toString());
        ann = desk.command("people", "add", "Ann", "--key");
        ben = desk.command("people", "add", "Ben", "--key", "--manage");
        assertEquals(200, ask(desk, TEXTS, LONG.replace("480", "1"), ben).join().statusCode());
    }

    private Computer join(String name, String... invitation) throws Exception {
        Computer member =
                testbed.on(name).join(desk.invitation(invitation), NO_MEMORY).awaitStart();
        member.awaitOutput("Ben", "people");
        member.awaitOutput(MODEL, "ps");
        return member;
    }

    @Test
    void theOwnerSeesAndCancelsAllKindsAndNobodyElseDoes() throws Exception {
        start(NO_MEMORY);
        Computer guest = join("guest", "--right", "ask");
        desk.command(
                "pull",
                Files.write(testbed.directory().resolve("other.gguf"), Checkout.variant(1))
                        .toString(),
                TinyModels.file("../embeddings/bert").normalize().toString());
        guest.awaitOutput("bert", "list");
        attic.link(SLOW);

        var anns = ask(guest, TEXTS, STREAM, ann);
        var bens = ask(
                desk, "/api/generate", LONG.replace("}", ",\"options\":{\"num_predict\":480,\"temperature\":0}}"), ben);
        String annsId = awaitRow(desk, "Ann +" + MODEL + " +\\d+ s +attic +writing, \\d+ tokens");
        String bensId = awaitRow(desk, "Ben .*writing");
        String json = desk.command("ps", "--json");
        assertTrue(json.contains("\"asked_at\":\"guest\"") && !json.contains("Marigold"), json);
        assertHidden(guest, bensId);

        assertEquals("Cancelled 1 request.", desk.command("cancel", annsId));
        assertCancelled(anns);
        String stream = anns.join().body().replaceFirst("(?s).*?\"id\":\"(.*?)\".*", "$1");
        testbed.await(() -> desk.command("ps").contains("1 request\n"));
        desk.awaitLog("cancelled; from Ann; on attic");
        assertEquals(
                404,
                desk.request("GET", "/v1/shoal/streams/" + stream, "", KEY, ann).statusCode());
        assertFalse(bens.isDone());

        var vectors = ask(
                guest,
                "/v1/embeddings",
                "{\"model\":\"bert\",\"input\":[" + ("\"" + "a ".repeat(30) + "\",").repeat(1999) + "\"a\"]}",
                ann);
        desk.command("cancel", awaitRow(desk, "Ann +bert.*embedding 2,000 texts"));
        assertCancelled(vectors);

        var crowd = Stream.generate(() -> ask(guest, TEXTS, LONG.replace(MODEL, "other.gguf"), ann))
                .limit(110)
                .toList();
        desk.awaitOutput("110 waiting", "ps");
        assertEquals("Cancelled 110 requests.", desk.command("cancel", "--from", " ann"));
        crowd.forEach(RequestsStoryTest::assertCancelled);

        var waiting = ask(desk, KEPT, LONG.replace(MODEL, "other.gguf"), ann);
        awaitRow(desk, "Ann +other.gguf .*waiting for memory");
        assertEquals("Cancelled 1 request.", desk.command("cancel", "--model", "other.gguf"));
        assertCancelled(waiting);

        desk.command("stop", MODEL, "--force");
        assertCancelled(bens);
    }

    private void assertHidden(Computer guest, String bensId) {
        String seen = guest.command("ps");
        assertTrue(seen.contains("Ann") && !seen.contains("Ben"), seen);
        assertTrue(guest.attempt("cancel", bensId).said().contains("no such request"));
        for (String key : List.of(ann, ben, "")) {
            assertEquals(
                    403, desk.request("GET", "/v1/shoal/requests", "", KEY, key).statusCode());
            assertEquals(
                    403,
                    desk.request("POST", "/v1/shoal/requests/cancel", "{\"who\":\"Ann\"}", KEY, key)
                            .statusCode());
        }
        for (String route : List.of("/v1/shoal/loads", "/v1/shoal/nodes", "/v1/shoal/members", "/api/ps", "/metrics")) {
            String body = desk.request("GET", route, "", KEY, ann).body();
            assertFalse(body.contains("Ben") || body.contains(bensId), body);
        }
    }

    @Test
    void aCancelledAnswerStaysSoAndAMemberActsWithoutItsOwner() throws Exception {
        start(NO_MEMORY);
        Computer laptop = join("laptop");
        attic.link(SLOW);
        var kept = ask(desk, KEPT, LONG, ann);
        String id = awaitRow(desk, "Ann .*writing, \\d\\d+ tokens");

        KeptAnswerStoryTest.awaitCopy(laptop, KEPT, ann);
        laptop.cut();
        assertTrue(desk.command("ps").contains(id));
        awaitRow(laptop, "Ann "); // The laptop takes the desk for dead, and goes on with its copy.
        desk.command("cancel", id);
        assertCancelled(kept);
        laptop.reconnect();
        testbed.await(() -> laptop.request("GET", KEPT, "", KEY, ann).body().contains("request_cancelled"));
        testbed.await(() -> !laptop.command("ps").contains("Ann"));
        desk.crash();
        String copy = laptop.request("GET", KEPT, "", KEY, ann).body();
        assertTrue(copy.contains("\"content\"") && copy.contains("request_cancelled"), copy);

        var own = ask(laptop, TEXTS, STREAM, ben);
        laptop.command("cancel", awaitRow(laptop, "Ben .*attic +writing"));
        assertCancelled(own);
        laptop.awaitLog("cancelled; from a person; on attic");
    }

    @Test
    void lockingAPhoneOutEndsItsAnswerAlsoAtASuccessor() throws Exception {
        start(NO_MEMORY);
        String phone = desk.command("people", "add", "Ann", "--key", "--device", "phone");
        Computer laptop = join("laptop");
        String other = KEPT.replace("kept-1", "kept-2");
        attic.link(SLOW);
        var _ = ask(laptop, KEPT, LONG, phone);
        var _ = ask(desk, other, LONG, ann);
        KeptAnswerStoryTest.awaitCopy(desk, KEPT, ann);
        laptop.crash();
        desk.awaitOutput("2 requests", "ps");

        desk.command("people", "remove", "Ann", "--device", "phone");

        assertTrue(desk.request("GET", KEPT, "", KEY, ann).body().contains("was stopped"));
        KeptAnswerStoryTest.awaitCopy(desk, other, ann);
        desk.awaitOutput("1 request\n", "ps");
    }

    @Test
    void aPrivateSwarmListsARequestOnceAndUntilItsClientLeaves() throws Exception {
        start("--private", "--set=compute.memoryBytes=4500000");
        Computer guest = join("guest", "--right", "ask");
        String kept = ask(guest, KEPT, LONG.replace("480", "8"), ann).join().body();
        assertTrue(kept.contains("\"content\"") && kept.contains("\"completion_tokens\":8"), kept);
        attic.link(SLOW);
        var handedOn = ask(guest, KEPT.replace("kept-1", "kept-2"), LONG, ann);
        desk.command("cancel", awaitRow(desk, "Ann .*writing"));
        assertCancelled(handedOn);
        for (Computer canceller : List.of(desk, guest)) {
            var answer = ask(guest, TEXTS, LONG, ann);
            awaitRow(desk, "Ann .*writing");
            awaitRow(guest, "Ann .*sent to desk");
            assertFalse(desk.command("ps").contains("sent to"));
            assertTrue(canceller.command("cancel", "--from", "Ann").startsWith("Cancelled 1 request."));
            assertCancelled(answer);
        }
        try (Socket client =
                desk.call(() -> new Socket(desk.page().getHost(), desk.page().getPort()))) {
            String head = "POST " + TEXTS + " HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n";
            client.getOutputStream()
                    .write((head + "Content-Length: " + LONG.length() + "\r\n\r\n" + LONG)
                            .getBytes(StandardCharsets.UTF_8));
            awaitRow(desk, "desk .*writing");
        }
        desk.awaitOutput("\"open_requests\":[]", "ps", "--json");
    }

    private static CompletableFuture<HttpResponse<String>> ask(Computer machine, String path, String body, String key) {
        return CompletableFuture.supplyAsync(
                () -> machine.request("POST", path, body, KEY, key), Thread::startVirtualThread);
    }

    /** Returns the id of the request whose line of {@code shoal ps} goes on like this. */
    private static String awaitRow(Computer machine, String pattern) throws Exception {
        Matcher row = Pattern.compile("(?m)^(\\w{6})  " + pattern).matcher("");
        var seen = new AtomicReference<>("");
        Testbed.await(
                () -> row.reset(seen.updateAndGet(_ -> machine.command("ps"))).find(),
                () -> pattern + " is not in:\n" + seen + "\n" + machine.said());
        return row.group(1);
    }

    /** A response that has begun has the status 200. */
    private static void assertCancelled(CompletableFuture<HttpResponse<String>> answer) {
        HttpResponse<String> response = answer.join();
        assertTrue(
                List.of(200, 400).contains(response.statusCode())
                        && response.body().contains("has cancelled this request")
                        && (response.body().contains("request_cancelled")
                                || response.uri().getPath().startsWith("/api/")),
                response + response.body());
    }
}
