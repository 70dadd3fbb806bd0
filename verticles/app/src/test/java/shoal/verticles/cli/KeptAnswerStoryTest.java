package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Conditions;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

@Tag("stories")
final class KeptAnswerStoryTest {
    private static final String KEY = "X-Api-Key";
    private static final String QUESTION =
            "{\"prompt\":\"Once\",\"max_tokens\":480,\"ignore_eos\":true,\"temperature\":1,\"seed\":7}";

    private static final String SHORT = QUESTION.replace("480", "8");

    @Test
    void anAnswerOutlivesItsClientAndItsMachineAndIsChargedOnce(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.storyWithLinks(directory)) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString(), Checkout.WITHOUT_DRAFTS);
            Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
            String ann = desk.command("people", "add", "Ann", "--key");
            String ben = desk.command("people", "add", "Ben", "--key");
            laptop.awaitOutput("Ben", "people");
            List<JsonNode> expected = events(desk.request("POST", path(1), QUESTION, KEY, ben));
            assertEquals(text(expected), text(events(desk.request("POST", path(1), QUESTION, KEY, ben))));
            long price = expected.getLast().at("/usage/total_tokens").asLong();
            assertEquals(price, used(desk, ben), "a repeated request is the same answer");

            leaveAfterFirstWords(desk, question(desk, 2), ann);
            awaitCopy(laptop, path(2), ann);
            desk.crash();
            laptop.command("members");
            long paid = used(laptop, ann);

            List<JsonNode> found = events(laptop.request("GET", path(2), "", KEY, ann));

            assertEquals(text(expected), text(found));
            assertEquals(paid, used(laptop, ann), "the rest is free");

            assertEquals(404, laptop.request("GET", path(2), "", KEY, ben).statusCode());
            assertEquals(
                    403,
                    laptop.request("POST", path(2) + "/copy", "{}", KEY, ann).statusCode());
            leaveAfterFirstWords(laptop, question(laptop, 4), ann);
            assertEquals(
                    200,
                    laptop.request("POST", path(4) + "/stop", "{}", KEY, ann).statusCode());
            assertEquals("", text(events(laptop.request("GET", path(4), "", KEY, ann))));
            assertEquals(
                    200,
                    laptop.request("POST", path(3) + "/stop", "{}", KEY, ann).statusCode());
            assertEquals(
                    "stopped",
                    events(laptop.request("POST", path(3), QUESTION, KEY, ann))
                            .getFirst()
                            .at("/error/code")
                            .asString(),
                    "a stop may overtake its question");

            desk.up().awaitStart();
            awaitCopy(desk, path(2), ann);
        }
    }

    @Test
    void aLoopStopsWithoutAListenerAndOnlyIfThatWasAskedFor(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString()).awaitStart();
            String ann = desk.command("people", "add", "Ann", "--key");
            String loop = "{\"prompt\":\"Once\",\"max_tokens\":480,\"temperature\":0,\"logit_bias\":{\"727\":100}}";
            String watched = loop.replace("}}", "},\"metadata\":{\"shoal_max_repeats\":\"12\"}}");

            leaveAfterFirstWords(desk, question(desk, 1).POST(HttpRequest.BodyPublishers.ofString(watched)), ann);
            List<JsonNode> whole = events(desk.request("POST", path(2), loop, KEY, ann));
            List<JsonNode> stopped = events(desk.request("GET", path(1), "", KEY, ann));

            assertEquals(" afternoon".repeat(480), text(whole));
            assertEquals("length", reason(whole.getLast()));
            assertEquals(" afternoon".repeat(400), text(stopped));
            assertEquals("repetition", reason(stopped.getLast()));
            List<JsonNode> cutOff = events(desk.request("POST", path(3), watched.replace("480", "120"), KEY, ann));
            assertEquals("repetition", reason(cutOff.getLast()));
            String byApi =
                    desk.request("POST", "/v1/completions", watched, KEY, ann).body();
            assertEquals("length", reason(Checkout.JSON.readTree(byApi)));
        }
    }

    @Test
    void anAnswerStaysWithThoseWhoCouldSeeItWhenItWasAsked(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.storyWithLinks(directory)) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString()).awaitStart();
            Computer guest =
                    testbed.on("guest").join(desk.invitation("--right", "ask")).awaitStart();
            String ann = desk.command("people", "add", "Ann", "--key");
            String ben = desk.command("people", "add", "Ben", "--key");
            guest.awaitOutput("Ben", "people");
            events(desk.request("POST", path(1), SHORT, KEY, ann));
            events(desk.request("POST", path(3), SHORT, KEY, ann));

            testbed.await(
                    () -> guest.request("GET", path(3), "", KEY, ann).body().contains("Fetch this one at desk"));
            assertEquals(404, guest.request("GET", path(3), "", KEY, ben).statusCode());
            assertEquals(404, guest.request("GET", path(4), "", KEY, ann).statusCode());
            guest.request("POST", path(3) + "/stop", "{}", KEY, ann);
            testbed.await(
                    () -> desk.request("GET", path(3), "", KEY, ann).body().contains("was stopped"));

            Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
            laptop.awaitOutput("Ann", "people");
            events(desk.request("POST", path(2), SHORT, KEY, ann));
            awaitCopy(laptop, path(2), ann);
            desk.crash();
            assertEquals(404, laptop.request("GET", path(1), "", KEY, ann).statusCode());
        }
    }

    private static String reason(JsonNode event) {
        return event.at("/choices/0/finish_reason").asString();
    }

    /** The question would need more than two minutes on this link. */
    @Test
    @Tag("deep")
    void theCopyOfAnAnswerDoesNotWaitForItsLargeQuestion(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.storyWithLinks(directory)) {
            Computer desk = testbed.on("desk").up(Checkout.MODEL.toString(), Checkout.WITHOUT_DRAFTS);
            Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
            String ann = desk.command("people", "add", "Ann", "--key");
            laptop.awaitOutput("Ann", "people");
            laptop.link(Conditions.WIFI.withRate(500_000, Duration.ofMillis(100)));
            String large = QUESTION.replace("}", ",\"metadata\":{\"note\":\"" + "x".repeat(8_000_000) + "\"}}");

            assertFalse(
                    text(events(desk.request("POST", path(2), large, KEY, ann))).isEmpty());

            awaitCopy(laptop, path(2), ann);
        }
    }

    private static String path(int number) {
        return "/v1/shoal/streams/kept-" + String.valueOf(number).repeat(32);
    }

    private static HttpRequest.Builder question(Computer machine, int number) {
        return HttpRequest.newBuilder(machine.page().resolve(path(number)))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(QUESTION));
    }

    /** A machine without a copy hands the request on, and passes back no header but the content type. */
    static void awaitCopy(Computer machine, String path, String key) throws Exception {
        var request = HttpRequest.newBuilder(machine.page().resolve(path));
        Testbed.await(
                () -> firstWords(machine, request, key)
                        .flatMap(headers -> headers.firstValue("Cache-Control"))
                        .isPresent(),
                () -> "no copy of the answer has come");
    }

    private static void leaveAfterFirstWords(Computer machine, HttpRequest.Builder request, String key) {
        assertTrue(firstWords(machine, request, key).isPresent());
    }

    private static Optional<HttpHeaders> firstWords(Computer machine, HttpRequest.Builder request, String key) {
        try (HttpClient http = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .executor(task -> machine.threads().newThread(task).start())
                .build()) {
            HttpResponse<Stream<String>> response = http.sendAsync(
                            request.setHeader(KEY, key).build(), HttpResponse.BodyHandlers.ofLines())
                    .join();
            try (Stream<String> lines = response.body()) {
                return lines.filter(line -> line.contains("delta")).findFirst().map(_ -> response.headers());
            }
        }
    }

    private static long used(Computer machine, String key) {
        return Checkout.JSON
                .readTree(machine.request("GET", "/v1/shoal/me", "", KEY, key).body())
                .required("tokens_today")
                .asLong();
    }

    private static List<JsonNode> events(HttpResponse<String> stream) {
        assertTrue(stream.body().endsWith("data: [DONE]\n\n"), stream.body());
        return stream.body()
                .lines()
                .filter(line -> line.startsWith("data: {"))
                .map(line -> Checkout.JSON.readTree(line.substring("data: ".length())))
                .toList();
    }

    private static String text(List<JsonNode> events) {
        return events.stream()
                .map(each -> each.at("/choices/0/delta/content").asString(""))
                .collect(Collectors.joining());
    }
}
