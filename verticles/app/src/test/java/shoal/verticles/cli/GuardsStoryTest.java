package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.TreeSet;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.TinyModels;
import shoal.verticles.api.http.RoutePermissions;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** What members and people must not get past, with a model that answers. */
@Tag("members")
final class GuardsStoryTest {
    private static final String CHAT = "'messages':[{'role':'user','content':'Hi'}]";

    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws IOException {
        testbed = Checkout.story(directory);
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private static HttpResponse<String> post(Computer machine, String path, String fields, String... headers) {
        return machine.request("POST", path, ("{" + fields + "}").replace('\'', '"'), headers);
    }

    @Test
    void noRouteTellsAMemberAPrivateSystemPromptAsTextOrAsTokens() throws Exception {
        Path template = Files.writeString(
                testbed.directory().resolve("chat.jinja"), "{% for m in messages %}{{ m.content }}\n{% endfor %}");
        Computer desk = testbed.on("desk")
                .up(Checkout.MODEL.toString(), "--private", "--chat-template", template.toString())
                .awaitLine("ready on ");
        desk.awaitOutput("\"size\":" + Files.size(Checkout.MODEL), "list", "--json");
        desk.command("cp", Checkout.MODEL.getFileName().toString(), "tutor", "--system", "The word is marzipan.");
        Computer guest = testbed.on("guest").join(desk.invitation("--right", "ask"));
        String tokens = Checkout.JSON
                .readTree(post(desk, "/tokenize", "'model':'tutor','content':'is marzipan'")
                        .body())
                .required("tokens")
                .valueStream()
                .skip(2)
                .map(String::valueOf)
                .collect(Collectors.joining(","));
        assertTrue(post(desk, "/v1/chat/completions", "'model':'tutor','max_tokens':1,'receipt':true," + CHAT)
                .body()
                .replaceAll("\\s", "")
                .contains(tokens));

        var answered = new TreeSet<String>();
        for (String row : RoutePermissions.routesOf(RoutePermissions.Caller.CLIENT)) {
            String path = row.replaceFirst(".* ", "").replace("*", "tutor");
            var replies = new ArrayList<HttpResponse<String>>();
            if (row.startsWith("GET") && !path.endsWith("/events")) {
                replies.add(guest.request("GET", path + "?model=tutor", ""));
            }
            for (String form : row.startsWith("POST")
                    ? List.of(
                            CHAT + ",'max_tokens':1",
                            "'prompt':'Hi','max_tokens':1,'echo':true,'logprobs':1",
                            "'input':'Hi','max_output_tokens':16",
                            "'prompt':'Hi','tokens':1",
                            "'content':'Hi','verbose':true")
                    : List.<String>of()) {
                for (String more : List.of("", ",'receipt':true", ",'receipt':true,'stream':true")) {
                    replies.add(post(
                            guest,
                            path,
                            "'model':'tutor'," + form + more
                                    + (path.startsWith("/api/") ? ",'options':{'num_predict':1}" : "")));
                }
            }
            for (HttpResponse<String> reply : replies) {
                String said = reply.body().replaceAll("\\s", "");
                assertFalse(said.contains("marzipan") || said.contains(tokens), row + " " + said);
                if (reply.statusCode() == 200) {
                    answered.add(path);
                }
            }
        }
        assertTrue(
                answered.containsAll(List.of(
                        "/v1/chat/completions",
                        "/v1/completions",
                        "/v1/responses",
                        "/v1/messages",
                        "/api/chat",
                        "/api/generate",
                        "/api/show")),
                answered::toString);
    }

    @Test
    void aLimitLetsOneAnswerRunOver() throws Exception {
        Computer desk = testbed.on("desk")
                .up(Checkout.MODEL.toString(), Checkout.WITHOUT_DRAFTS)
                .awaitLine("ready on ");
        String[] ann = {"X-Api-Key", desk.command("people", "add", "Ann", "--key", "--daily-tokens", "50")};
        JsonNode four = Checkout.JSON.readTree(
                post(desk, "/v1/completions", "'prompt':'Once','n':4,'max_tokens':150,'ignore_eos':true", ann)
                        .body());
        long used = Checkout.JSON
                .readTree(desk.request("GET", "/v1/shoal/me", "", ann).body())
                .path("tokens_today")
                .asLong();
        assertTrue(used >= 50 && used < 400, used + " " + four);
        assertTrue(
                desk.command("people", "set", "Ann", "--daily-tokens", "50.000").contains("50,000 tokens"));
        assertTrue(desk.attempt("people", "add", "Home Assistant in the holiday flat")
                .said()
                .contains("more than 30 characters"));
    }

    /** A private swarm's member hands whole requests on, and only the coordinator's machine counts their tokens. */
    @Test
    void aLimitHoldsForACrowdThatIsHandedOn() throws Exception {
        Computer desk = testbed.on("desk").up("--private").awaitStart();
        desk.command("pull", TinyModels.file("../embeddings/bert").normalize().toString());
        String[] ann = {"X-Api-Key", desk.command("people", "add", "Ann", "--key", "--daily-tokens", "100")};
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        laptop.awaitOutput("bert", "list");
        laptop.awaitOutput("Ann", "people");
        List<Future<HttpResponse<String>>> crowd;
        try (var clients = Executors.newThreadPerTaskExecutor(laptop.threads())) {
            crowd = clients.invokeAll(Collections.nCopies(
                    150, () -> post(laptop, "/v1/embeddings", "'model':'bert','input':'a a a a a a a a'", ann)));
        }
        long served = 0;
        long each = 0;
        for (Future<HttpResponse<String>> reply : crowd) {
            JsonNode json = Checkout.JSON.readTree(reply.get().body());
            if (json.has("data")) {
                each = json.requiredAt("/usage/total_tokens").asLong();
                served += each;
            } else {
                assertEquals("insufficient_quota", json.at("/error/code").asString(), json::toString);
            }
        }
        assertTrue(served >= 100 && served < 100 + each, served + " tokens");
    }

    @Test
    void theRemovalOfAnAdministratorNamesWhatItsThiefStillHas() throws Exception {
        Computer desk = testbed.on("desk").up();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitStart();
        desk.command("people", "add", "Ann", "--key");
        desk.command("admin", "add", "laptop");
        laptop.awaitOutput(", admin", "members");
        laptop.command("people", "add", "Ben", "--key", "--device", "phone");
        desk.awaitOutput("on laptop", "people");
        String said = desk.command("remove", "laptop");
        assertTrue(said.contains("api.authority 2") && said.contains("keys: Ben's phone."), said);
    }

    @Test
    void anOwnSwarmComesBackAfterAVisitToAnother() throws Exception {
        Computer club = testbed.on("club").up();
        Computer home = testbed.on("home")
                .up(Checkout.MODEL.toString(), "--context=300")
                .awaitLine("ready on ");
        home.awaitOutput("\"size\":" + Files.size(Checkout.MODEL), "list", "--json");
        String expected = Streams.answer(home, 10);
        home.join(club.invitation()).awaitStart().command("leave");
        assertEquals(expected, Streams.answer(home.up(), 10));
        assertEquals("300", home.command("config", "get", "context"));

        assertTrue(home.attempt("forget", "club").said().contains("nothing is deleted"));
        assertTrue(home.command("forget").contains("club"));
        home.command("forget", "club", "--yes");
        assertFalse(home.command("forget").contains("club"));

        home.command("people", "add", "Ann", "--key");
        Run own = home.machine();
        home.join(club.invitation()).awaitLine("whose people keep their keys").awaitStart();
        assertTrue(own.process.isAlive());
    }
}
