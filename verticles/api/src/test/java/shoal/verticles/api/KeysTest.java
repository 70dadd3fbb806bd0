package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.FutureTask;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import shoal.bridge.library.ProgramOutput;
import shoal.core.member.Charter;
import shoal.verticles.api.http.RoutePermissions;
import shoal.verticles.identity.LocalProof;
import shoal.verticles.identity.LocalSecret;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.membership.SwarmStore;

/** Who gets through the real HTTP server. A proxy's header stands for another machine. */
@Timeout(60)
final class KeysTest {
    private static final String[] AFAR = {"X-Forwarded-For", "192.168.1.77"};
    private static final String CHAT = "{'model':'m','messages':[{'role':'user','content':'Hi'}]}";

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private PeopleRecord book;
    private PeopleKeys people;
    private ScriptedCoordinator server;

    @BeforeEach
    void start(@TempDir Path store) throws IOException {
        book = new SwarmStore(store)
                .found(new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0), "desk")
                .people();
        people = new PeopleKeys(book);
        server = new ScriptedCoordinator(book, null);
    }

    @AfterEach
    void stop() {
        http.shutdownNow();
        server.close();
    }

    private String add(String name, boolean mayManage, long dailyTokens) throws IOException {
        return people.add(name, new PeopleKeys.Rights(mayManage, dailyTokens), "", true)
                .secret();
    }

    private HttpRequest request(String route, String body, String key, String... headers) {
        String[] parts = route.split(" ");
        var request = HttpRequest.newBuilder(URI.create(server.url() + parts[1]))
                .method(parts[0], HttpRequest.BodyPublishers.ofString(body.replace('\'', '"')))
                .header("Content-Type", "application/json");
        if (!key.isEmpty()) {
            request.header("Authorization", "Bearer " + key);
        }
        return (headers.length == 0 ? request : request.headers(headers)).build();
    }

    private HttpResponse<String> send(String route, String body, String key, String... headers) {
        return http.sendAsync(request(route, body, key, headers), HttpResponse.BodyHandlers.ofString())
                .join();
    }

    private int chat(String key, String... headers) {
        return send("POST /v1/chat/completions", CHAT, key, headers).statusCode();
    }

    @Test
    void fromTheFirstPersonOnOnlyThisMachineNeedsNoKey() throws IOException {
        assertEquals(200, chat("", AFAR));
        String key = add("Ann", false, 0);
        assertEquals(List.of(401, 401, 200), List.of(chat("", AFAR), chat("placeholder", AFAR), chat(key, AFAR)));
        assertEquals(200, chat("", AFAR[0], AFAR[1], "X-Api-Key", key));
        assertEquals(List.of(200, 200), List.of(chat(""), chat("placeholder")));
        assertEquals(200, chat("", AFAR[0], AFAR[1], LocalProof.HEADER, LocalProof.value(LocalSecret.ofUser())));
        people.remove("Ann", "");
        assertEquals(List.of(401, 401, 401, 200), List.of(chat(key, AFAR), chat(key), chat("", AFAR), chat("")));
    }

    /** Returns the status that a program of another account gets, such as a proxy that adds no header. */
    private int fromAnotherAccount(String route, String body) throws IOException {
        assumeTrue(
                new File("/usr/bin/setpriv").exists()
                        && System.getProperty("user.name").equals("root"),
                "only root can be another account");
        String[] parts = route.split(" ");
        String said = ProgramOutput.of(
                "setpriv",
                "--reuid=65534",
                "curl",
                "-so/dev/null",
                "-w%{http_code}",
                "--noproxy",
                "*",
                "-X",
                parts[0],
                "-HContent-Type: application/json",
                "-d",
                body.replace('\'', '"'),
                server.url() + parts[1]);
        return Integer.parseInt(said);
    }

    @Test
    void anotherAccountOfThisMachineOnlyChatsAndFromTheFirstPersonOnNeedsAKey() throws IOException {
        assertEquals(200, fromAnotherAccount("POST /v1/chat/completions", CHAT));
        assertEquals(403, fromAnotherAccount("DELETE /api/delete", "{'model':'m'}"));
        add("Ann", false, 0);
        assertEquals(401, fromAnotherAccount("POST /v1/chat/completions", CHAT));
        assertEquals(401, fromAnotherAccount("DELETE /api/delete", "{'model':'m'}"));
        assertEquals(
                List.of(200, 404),
                List.of(
                        chat(""),
                        send("DELETE /api/delete", "{'model':'m'}", "").statusCode()));
    }

    @Test
    void withoutAKeyAnotherMachineChatsAndManagesNothing() {
        assertEquals(200, chat("", AFAR));
        assertTrue(send("GET /v1/shoal/me", "", "", AFAR).body().contains("\"may_manage\":false"));
        for (String route : RoutePermissions.routesOf(RoutePermissions.Caller.MANAGER)) {
            HttpResponse<String> refused = send(route, "{'model':'m'}", "", AFAR);
            assertEquals(403, refused.statusCode(), route);
            assertTrue(refused.body().contains("shoal people add NAME --key --manage"), refused.body());
        }
    }

    /** Linux lists a socket's timer: 02 is that of its probes, with the time left in hundredths of a second. */
    @Test
    @EnabledOnOs(OS.LINUX)
    void theSystemProbesAnIdleClientWithinAMinute() throws IOException {
        assertEquals(200, chat(""));
        String port = ":%04X".formatted(URI.create(server.url()).getPort());
        List<String> timers = Stream.concat(
                        Files.readAllLines(Path.of("/proc/net/tcp")).stream(),
                        Files.exists(Path.of("/proc/net/tcp6"))
                                ? Files.readAllLines(Path.of("/proc/net/tcp6")).stream()
                                : Stream.empty())
                .map(line -> line.strip().split(" +"))
                .filter(row -> row[1].endsWith(port) && row[3].equals("01"))
                .map(row -> row[5])
                .toList();
        assertEquals(1, timers.size());
        assertTrue(
                timers.getFirst().startsWith("02:")
                        && Long.parseLong(timers.getFirst().substring(3), 16) <= 6000,
                timers::toString);
    }

    /** A role has neither models to change nor members, so 404 is what a caller gets who has passed the guard. */
    @Test
    void managingIsAFurtherRightAndInvitingNever() throws IOException {
        String anns = add("Ann", false, 0);
        String bens = add("Ben", true, 0);
        for (String route : RoutePermissions.routesOf(RoutePermissions.Caller.MANAGER)) {
            String body = route.contains("copy")
                    ? "{'source':'m','destination':'n'}"
                    : route.contains("create")
                            ? "{'model':'n','from':'m','stream':false}"
                            : "{'model':'m','stream':false}";
            assertEquals(403, send(route, body, anns).statusCode(), route);
            assertEquals(404, send(route, body, bens).statusCode(), route);
        }
        for (String route : RoutePermissions.routesOf(RoutePermissions.Caller.OWN_USER)) {
            assertEquals(
                    403,
                    send(route, "{}", bens, LocalProof.HEADER, LocalProof.value(LocalSecret.ofUser()))
                            .statusCode(),
                    route);
            assertEquals(
                    404,
                    send(route, "{}", "", LocalProof.HEADER, LocalProof.value(LocalSecret.ofUser()))
                            .statusCode(),
                    route);
        }
    }

    @Test
    void aDaysLimitRefusesThatPersonsNextQuestion() throws IOException {
        String anns = add("Ann", false, 2);
        String bens = add("Ben", false, 2);
        assertEquals(List.of(200, 200, 429, 200), List.of(chat(anns), chat(anns), chat(anns), chat(bens)));
        assertEquals(
                429,
                send("POST /v1/embeddings", "{'model':'m','input':'a'}", anns).statusCode());
        assertEquals(
                403,
                send("POST /v1/shoal/proof", "{'prompt':'a','tokens':1}", anns).statusCode());
        assertEquals(
                ScriptedCoordinator.json("{'name':'Ann','may_manage':false,'daily_tokens':2,'tokens_today':2}"),
                ScriptedCoordinator.json(send("GET /v1/shoal/me", "", anns).body()));
    }

    @Test
    void requestsThatWereAcceptedTogetherDoNotPassTheLimitBy() throws IOException {
        String key = add("Ann", false, 1);
        server.post(
                "/v1/completions", ScriptedCoordinator.json("{'prompt':'a'}")); // From now on it answers with a token.
        assertEquals(
                429,
                send("POST /v1/completions", "{'model':'m','prompt':['a','b','c']}", key)
                        .statusCode());
    }

    @Test
    void aRemovalEndsThatPersonsStreamsAlone() throws Exception {
        var streams = new ArrayList<InputStream>();
        for (String name : List.of("Ann", "Ben")) {
            streams.add(http.send(
                            request("GET /v1/shoal/events", "", add(name, false, 0)),
                            HttpResponse.BodyHandlers.ofInputStream())
                    .body());
        }
        people.remove("Ann", "");
        assertThrows(IOException.class, streams.getFirst()::readAllBytes);
        var bens = new FutureTask<>(streams.getLast()::readAllBytes);
        Thread.startVirtualThread(bens);
        assertEquals(200, chat(""));
        assertFalse(bens.isDone());
    }

    @Test
    void aGuesserIsSlowedAndLocksNobodyOutAtItsAddress() throws IOException {
        server.close();
        server = new ScriptedCoordinator(book, "weak");
        String key = add("Ann", false, 0);
        assertEquals(200, chat("weak"));
        var refused = new CompletableFuture<Boolean>();
        List<CompletableFuture<Integer>> guesses = IntStream.range(0, 40)
                .mapToObj(guess -> http.sendAsync(
                                request("GET /v1/models", "", "guess" + guess), HttpResponse.BodyHandlers.discarding())
                        .thenApply(HttpResponse::statusCode))
                .toList();
        guesses.forEach(guess -> guess.thenAccept(status -> {
            if (status == 429) {
                refused.complete(true);
            }
        }));
        refused.join();
        assertEquals(List.of(200, 200), List.of(chat(key), chat("weak")));
        assertEquals(
                200,
                chat("", LocalProof.HEADER, LocalProof.value(LocalSecret.ofUser())),
                "the machine's user needs no key");
    }

    @Test
    void theProfilesKeyWaitsItsTurnAtAGuessersAddressAndKeepsItsBody() {
        server.close();
        server = new ScriptedCoordinator(null, "weak");
        IntStream.range(0, 5).forEach(guess -> assertEquals(401, chat("guess" + guess)));
        assertEquals(200, chat("weak"));
    }

    @Test
    void anUnknownLinkIsRefusedWithItsRemedy() {
        HttpResponse<String> refusal = send("POST /v1/shoal/keys", "{'ticket':'nothing'}", "", AFAR);
        assertEquals(403, refusal.statusCode());
        assertTrue(refusal.body().contains("Ask for a new one"), refusal.body());
    }

    @Test
    void healthNamesNoMachineToAStranger() throws IOException {
        String key = add("Ann", false, 0);
        assertTrue(send("GET /health", "", key, AFAR).body().contains("coordinator"));
        for (String wrong : List.of("", "guess")) {
            assertEquals(
                    "{\"status\":\"ok\"}", send("GET /health", "", wrong, AFAR).body());
        }
    }
}
