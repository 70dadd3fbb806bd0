package shoal.verticles.api;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.List;
import java.util.function.BiFunction;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.core.member.Charter;
import shoal.verticles.membership.PeopleKeys;
import shoal.verticles.membership.PeopleRecord;
import shoal.verticles.membership.SwarmStore;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/** What one person's request leaves in the HTTP server is unknown to all others. */
@Timeout(60)
final class PeopleApartTest {
    private static HttpClient http;
    private static ScriptedCoordinator server;
    private static String phone;
    private static String laptop;
    private static String other;

    @BeforeAll
    static void start(@TempDir Path store) throws IOException {
        PeopleRecord book = new SwarmStore(store)
                .found(new Charter("home", "shoal", false, List.of(), List.of(), List.of(), 0), "desk")
                .people();
        var people = new PeopleKeys(book);
        var rights = new PeopleKeys.Rights(false, 0L);
        phone = people.add("Ann", rights, "phone", true).secret();
        laptop = people.add("Ann", rights, "laptop", true).secret();
        other = people.add("Ben", rights, "", true).secret();
        server = new ScriptedCoordinator(book, null);
        server.post(
                "/v1/completions", ScriptedCoordinator.json("{'prompt':'a'}")); // From here on its answers have a text.
        http = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    }

    @AfterAll
    static void stop() {
        http.shutdownNow();
        server.close();
    }

    /** Returns the status and the body. @param body empty for a GET */
    private static String send(String key, String path, String body) {
        HttpResponse<String> answer = http.sendAsync(
                        HttpRequest.newBuilder(URI.create(server.url() + path))
                                .method(
                                        body.isEmpty() ? "GET" : "POST",
                                        HttpRequest.BodyPublishers.ofString(body.replace('\'', '"')))
                                .headers("Content-Type", "application/json", "Authorization", "Bearer " + key)
                                .build(),
                        HttpResponse.BodyHandlers.ofString())
                .join();
        return answer.statusCode() + answer.body();
    }

    private static JsonNode firstObject(String answer) {
        return JsonMapper.shared()
                .readTree(answer.substring(answer.indexOf('{'))
                        .lines()
                        .findFirst()
                        .orElseThrow());
    }

    /** @param fetch takes a key and an id */
    private static void assertOnlyAnnFinds(String id, BiFunction<String, String, String> fetch) {
        String unknown = id.substring(0, id.length() - 8) + "00000000";
        for (String key : List.of(other, "of-the-machine")) {
            assertEquals(fetch.apply(key, unknown), fetch.apply(key, id).replace(id, unknown));
        }
        String own = fetch.apply(laptop, id);
        assertTrue(own.startsWith("200"), own);
    }

    @Test
    void storedResponsesAndTheirItems() {
        JsonNode response = firstObject(send(phone, "/v1/responses", "{'input':'a secret'}"));
        String id = response.path("id").asString();
        assertOnlyAnnFinds(id, (key, each) -> send(key, "/v1/shoal/responses/" + each, ""));
        assertOnlyAnnFinds(
                id, (key, each) -> send(key, "/v1/responses", "{'input':'q','previous_response_id':'" + each + "'}"));
        assertOnlyAnnFinds(
                response.at("/output/0/id").asString(),
                (key, each) ->
                        send(key, "/v1/responses", "{'input':[{'id':'" + each + "'},{'role':'user','content':'q'}]}"));
    }

    @Test
    void resumableStreams() {
        String events = send(
                phone, "/v1/completions", "{'prompt':'a secret','stream':true,'stream_options':{'resumable':true}}");
        assertOnlyAnnFinds(
                firstObject(events).path("id").asString(), (key, id) -> send(key, "/v1/shoal/streams/" + id, ""));
    }
}
