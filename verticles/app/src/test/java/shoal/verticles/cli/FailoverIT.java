package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.library.Options;
import shoal.library.Shoal;
import shoal.verticles.TinyModels;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** A household of three machines, whose coordinator sleeps, dies and returns. Clients ask their own machine, and never ask twice. */
final class FailoverIT {
    private static final int TOKENS = 400;
    private static final String CHAT = "\"messages\":[{\"role\":\"user\",\"content\":\"Once upon a time\"}],";
    private static final String LIMITS = "\"model\":\"default\",\"max_tokens\":400,\"temperature\":0";

    /** Each is a route and a body. */
    private static final List<List<String>> ASKED = List.of(
            List.of(
                    "/v1/completions",
                    "{\"prompt\":\"Once\",\"stream\":true,\"stream_options\":{\"resumable\":true}," + LIMITS + "}"),
            List.of(
                    "/v1/completions",
                    "{\"prompt\":\"Once\",\"n\":2,\"seed\":1,\"max_tokens\":400,\"mirostat\":2,\"logprobs\":1}"),
            List.of("/v1/chat/completions", """
                    {"messages": [{"role": "user", "content": "Hi"}], "stream": true, "temperature": 0, "tool_choice": "required",
                     "parallel_tool_calls": false, "tools": [{"type": "function", "function": {"name": "tell",
                     "parameters": {"properties": {"s": {"pattern": "^(0123456789){12}$"}}, "required": ["s"]}}}]}"""),
            List.of("/v1/messages", "{" + CHAT + "\"stream\":true," + LIMITS + "}"),
            List.of(
                    "/v1/responses",
                    "{\"input\":\"Once\",\"stream\":true,\"max_output_tokens\":400,\"temperature\":0}"),
            List.of(
                    "/api/chat",
                    "{" + CHAT + "\"model\":\"default\",\"options\":{\"temperature\":0,\"num_predict\":400}}"));

    /** What a client reads of any API: event numbers, text, arguments and errors. */
    private static final Pattern SAID = Pattern.compile(
            "(?m)^id: \\d+|\"error\":[^n].*|\"(text|content|delta|arguments|finish_reason)\":\"(\\\\.|[^\"\\\\])*+\"");

    @TempDir
    private Path directory;

    private final HttpClient http =
            HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
    private final ExecutorService readers = Executors.newVirtualThreadPerTaskExecutor();
    private Testbed testbed;

    @BeforeEach
    void begin() {
        testbed = Checkout.processes(directory).withOptions("--log-level=info", "--set=coordinator.warmUpSeconds=0");
    }

    @AfterEach
    void end() {
        testbed.close();
        readers.shutdownNow();
        http.shutdownNow();
    }

    @Test
    @Tag("promise")
    void noAnswerBreaksWhicheverOtherMachineSleepsOrDies() throws Exception {
        var kitchen = testbed.on("kitchen").up(Checkout.MODEL.toString());
        String code = kitchen.firstInvitation();
        var attic = testbed.on("attic").join(code);
        var cellar = testbed.on("cellar").join(code);
        attic.awaitLog("stands by for ");
        cellar.awaitLog("stands by for ");
        List<String> expected = through(cellar, () -> {});
        assertFalse(
                expected.stream().anyMatch(said -> said.isEmpty() || said.contains("\"error\"")), expected::toString);

        assertEquals(expected, through(cellar, () -> attic.machine().signal("STOP")), "a standby falls asleep");
        kitchen.awaitLog("is lost: it has been silent");
        assertEquals(expected, through(cellar, () -> attic.machine().signal("CONT")), "it wakes up");
        assertEquals("kitchen", leader(attic));

        assertEquals(expected, through(cellar, () -> kitchen.machine().signal("STOP")), "the owner falls asleep");
        String successor = leader(cellar);
        assertEquals(expected, through(cellar, () -> kitchen.machine().signal("CONT")), "it wakes up");
        Testbed.await(() -> successor.equals(leader(kitchen)), kitchen::said);

        kitchen.crash();
        var returned = testbed.on("kitchen").up();
        returned.awaitLog("stands by for ");
        assertEquals(successor, leader(returned));
        Computer second = successor.equals("attic") ? attic : cellar;
        Computer third = second == attic ? cellar : attic;
        assertEquals(expected, through(returned, second::crash), "the successor dies");
        boolean ownerLeads = leader(returned).equals("kitchen");
        assertEquals(
                expected,
                through(ownerLeads ? third : returned, (ownerLeads ? returned : third)::crash),
                "and the next");
    }

    @Test
    @Tag("deep")
    @Tag("failover")
    void anAnswerAboutAnImageGoesOn() throws Exception {
        Path model = directory.resolve("models/seeing.gguf");
        TinyModels.writeSeeing(0, model);
        var kitchen = testbed.on("kitchen").up(model.toString(), Checkout.WITHOUT_DRAFTS);
        var attic = standbyOf(kitchen);
        String body = """
        {"messages": [{"role": "user", "content": [{"type": "image_url", "image_url": "%s"},
          {"type": "text", "text": "What is in the picture?"}]}],
         "stream": true, "temperature": 0, "max_tokens": 1500, "ignore_eos": true}""".formatted(TinyModels.base64("square.png"));
        List<String> expected = said(post(attic, "/v1/chat/completions", body)).toList();
        var count = new AtomicInteger();
        List<String> lines = post(attic, "/v1/chat/completions", body)
                .peek(_ -> {
                    if (count.incrementAndGet() == 20) {
                        kitchen.machine().process.destroyForcibly();
                    }
                })
                .toList();
        assertEquals(expected, said(lines.stream()).toList());
        assertTrue(Streams.chunks(lines).getLast().at("/shoal/recoveries").asInt() > 0, attic::said);
    }

    @Test
    @Tag("deep")
    @Tag("failover")
    void anEmbeddingThatASleeperWasAskedForComesFromItsSuccessor() throws Exception {
        var kitchen = testbed.on("kitchen")
                .up(TinyModels.file("../embeddings/bert").normalize().toString());
        var attic = standbyOf(kitchen);
        String body = "{\"input\":[\"Once upon\",\"a time\"]}";
        List<String> expected = post(attic, "/v1/embeddings", body).toList();
        assertTrue(expected.toString().contains("\"embedding\":["), expected::toString);
        kitchen.machine().signal("STOP");
        assertEquals(
                vectors(expected), vectors(post(attic, "/v1/embeddings", body).toList()));
        assertEquals("attic", leader(attic));
    }

    private static JsonNode vectors(List<String> lines) {
        return Checkout.JSON.readTree(String.join("", lines)).path("data");
    }

    private Computer standbyOf(Computer owner) throws Exception {
        var member = testbed.on("attic").join(owner.firstInvitation());
        member.awaitLog("stands by for ");
        member.awaitLine("the whole model is here");
        leader(member);
        return member;
    }

    private Stream<String> post(Computer door, String path, String body) throws Exception {
        HttpRequest request = HttpRequest.newBuilder(URI.create(door.api()).resolve(path))
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(body))
                .build();
        return http.send(request, HttpResponse.BodyHandlers.ofLines()).body();
    }

    private static Stream<String> said(Stream<String> lines) {
        return lines.filter(line -> !line.startsWith(":"))
                .flatMap(line -> SAID.matcher(line).results().map(MatchResult::group));
    }

    /** Asks in every way at once, and lets something happen as soon as the first answer is under way. */
    private List<String> through(Computer door, Runnable event) throws Exception {
        URI base = URI.create(door.api());
        try (var api = new Streams(base.toString(), 1)) {
            api.awaitHealth();
        }
        var begun = new CountDownLatch(3);
        var answers = new ArrayList<Future<String>>();
        for (List<String> asked : ASKED) {
            answers.add(readers.submit(() -> said(post(door, asked.getFirst(), asked.getLast())
                            .peek(_ -> {
                                if (asked == ASKED.getFirst()) {
                                    begun.countDown();
                                }
                            }))
                    // A keep-alive takes a number too, except in a resumable stream.
                    .filter(said -> asked == ASKED.getFirst() || !said.startsWith("id: "))
                    .collect(Collectors.joining("\n"))));
        }
        answers.add(readers.submit(() -> {
            try (Shoal swarm = Shoal.remote(base.resolve("/").toString()).connect()) {
                return swarm.chat(
                                "Once upon a time",
                                Options.DEFAULT.temperature(0).maxTokens(TOKENS))
                        .text();
            }
        }));
        assertTrue(begun.await(120, TimeUnit.SECONDS), door::said);
        event.run();
        var said = new ArrayList<String>();
        for (Future<String> answer : answers) {
            said.add(answer.get(120, TimeUnit.SECONDS));
        }
        return said;
    }

    private static String leader(Computer asked) throws Exception {
        try (var api = new Streams(asked.api(), 1)) {
            api.awaitHealth();
            return api.awaitSwarm(swarm -> swarm.path("ready").asBoolean())
                    .at("/coordinator/name")
                    .asString();
        }
    }
}
