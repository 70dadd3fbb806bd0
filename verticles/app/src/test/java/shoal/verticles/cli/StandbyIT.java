package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertSame;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.Random;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.function.ThrowingSupplier;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Testbed;
import tools.jackson.databind.JsonNode;

/** The coordinator dies, or freezes and wakes up again, while answers are under way: the other one goes on with them. */
@Tag("deep")
@Tag("failover")
final class StandbyIT {
    private static final int STREAMS = 8;
    private static final int TOKENS = 120;

    private static final int MOST_KILLS = 10;

    private static final String STORY = "0123456789".repeat(12);
    private static final String FORCED_CALL = """
            {"messages": [{"role": "user", "content": "Hi"}], "stream": true, "stream_options": {"resumable": true}, "temperature": 0,
             "tool_choice": "required", "parallel_tool_calls": false, "tools": [{"type": "function", "function": {"name": "tell",
             "parameters": {"properties": {"s": {"pattern": "^(0123456789){12}$"}}, "required": ["s"]}}}]}""";

    @TempDir
    private Path directory;

    private Testbed testbed;

    @BeforeEach
    void open() {
        testbed = Checkout.processes(directory);
    }

    @AfterEach
    void close() {
        testbed.close();
    }

    private String bootstrap;
    private Run first;
    private Run second;

    private final long seed = RunSeed.of(getClass());
    private final Random random = new Random(seed);

    /** Lines of all answers until something happens: at most a third of them. */
    private int anyMoment() {
        return random.nextInt(STREAMS * TOKENS);
    }

    /** Two nodes, a coordinator, and one that stands by. */
    private void swarm() {
        Path seeds = Checkout.seeds(testbed, Checkout.MODEL, 2);
        var rendezvous = testbed.on("rendezvous").role("rendezvous", "--port", "0", "--seed-dir", seeds.toString());
        bootstrap = rendezvous.awaitReady().toString();
        first = testbed.on("first")
                .role(
                        "coordinator",
                        "--port",
                        "0",
                        Checkout.WITHOUT_DRAFTS,
                        "--bootstrap",
                        bootstrap,
                        "--set",
                        "coordinator.nodes=2");
        for (int i = 0; i < 2; i++) {
            testbed.on("node" + i).role("node", "--port", "0", "--bootstrap", bootstrap);
        }
        first.awaitEvent("swarm_ready");
        second = standBy("second");
    }

    private Run standBy(String name) {
        Run standby = testbed.on(name)
                .role("coordinator", "--port", "0", Checkout.WITHOUT_DRAFTS, "--bootstrap", bootstrap, "--standby");
        standby.awaitLog("stands by for coordinator");
        return standby;
    }

    @Test
    void answersGoOnWhenTheirCoordinatorFreezesOrIsKilled() throws Exception {
        swarm();
        try (var atFirst = new Streams(api(first), TOKENS, true);
                var atSecond = new Streams(api(second), TOKENS, true)) {
            List<String> undisturbed = atFirst.begin(STREAMS).texts();
            assertEquals(first.awaitEvent("ready").path("id"), atSecond.swarm().at("/coordinator/id"));
            assertEquals(undisturbed.getFirst(), atSecond.begin(1).texts().getFirst(), "handed on to the first");

            theFirstFreezesAndStandsByFromThenOn(undisturbed, atFirst, atSecond);

            List<String> call = atSecond.chat(FORCED_CALL, 15);
            Streams.UnderWay answers = atSecond.begin(STREAMS);
            answers.awaitAll(anyMoment());
            second.kill();
            assertCallGoesOn(call, atFirst);
            assertSame(undisturbed, () -> atFirst.goOn(answers), first, second);
            assertEquals(undisturbed, atFirst.begin(STREAMS).texts(), first::said);
            assertTrue(
                    first.errors().stream().noneMatch(line -> line.contains("did not pass within 60 s")),
                    "the first one waited for a canary of its former term");

            aNewStandbyTakesOverInTheMiddleOfAnswers(undisturbed);
        }
    }

    /** On a busy machine the answers may end before the kill reaches their coordinator. The successor is the next victim then. */
    private void aNewStandbyTakesOverInTheMiddleOfAnswers(List<String> undisturbed) throws Exception {
        Run victim = first;
        for (int round = 1; ; round++) {
            assertTrue(round <= MOST_KILLS, "no kill met an answer on its way");
            Run successor = standBy("successor" + round);
            try (var atVictim = new Streams(api(victim), TOKENS, true);
                    var atSuccessor = new Streams(api(successor), TOKENS, true)) {
                Streams.UnderWay answers = atVictim.begin(STREAMS);
                answers.awaitAll(anyMoment());
                victim.kill();
                if (assertSame(undisturbed, () -> atSuccessor.goOn(answers), successor, victim)) {
                    return;
                }
                successor.awaitEvent("swarm_ready");
            }
            victim = successor;
        }
    }

    private void theFirstFreezesAndStandsByFromThenOn(List<String> undisturbed, Streams atFirst, Streams atSecond)
            throws Exception {
        Streams.UnderWay answers = atFirst.begin(STREAMS);
        answers.awaitAll();
        first.signal("STOP");
        second.awaitEvent("swarm_ready");
        first.signal("CONT");
        assertEquals(undisturbed, answers.texts(), "its own clients notice only a pause");
        first.awaitLog("this one stands by");
        first.awaitLog("stands by for coordinator");
        assertEquals(undisturbed, atFirst.begin(STREAMS).texts(), "handed on to the second");
    }

    /** The successor repeats the events that the client has heard, and completes the call. */
    private static void assertCallGoesOn(List<String> heard, Streams successor) throws Exception {
        List<JsonNode> before = Streams.chunks(heard);
        List<JsonNode> again = Streams.chunks(successor.rest(
                before.getFirst().path("id").asString(), heard.getFirst().substring("id: ".length())));
        assertEquals(before.subList(1, before.size()), again.subList(0, before.size() - 1));
        String arguments = again.stream()
                .map(chunk -> chunk.at("/choices/0/delta/tool_calls/0/function/arguments")
                        .asString(""))
                .collect(Collectors.joining());
        assertEquals(STORY, Streams.JSON.readTree(arguments).path("s").asString());
        assertEquals(
                "tool_calls", again.getLast().at("/choices/0/finish_reason").asString());
    }

    /** Returns whether the successor has gone on with one of the answers. */
    private boolean assertSame(
            List<String> undisturbed, ThrowingSupplier<List<Streams.Told>> rest, Run successor, Run before) {
        Supplier<String> logs = () -> "seed " + seed + "\n" + before.said() + "\n--- successor\n" + successor.said();
        List<Streams.Told> told = assertDoesNotThrow(rest, logs);
        assertEquals(undisturbed, told.stream().map(Streams.Told::text).toList(), logs);
        long pipelines = successor.errors().stream()
                .filter(line -> line.contains("INFO  ready: "))
                .count();
        for (Streams.Told each : told) {
            JsonNode run = each.last().path("shoal");
            int recoveries = run.path("recoveries").asInt();
            // one for the take-over, and one for each time that a busy machine had the successor take another way
            assertTrue(
                    each.resumed() ? recoveries >= 1 && recoveries <= pipelines : recoveries == 0,
                    () -> run + "\n" + successor.said());
            assertTrue(run.path("exact").asBoolean(), run::toString);
            assertEquals(2, run.path("stages").size(), run::toString);
            run.path("stages")
                    .forEach(stage ->
                            assertTrue(!stage.path("kernels").asString("").isEmpty(), stage::toString));
        }
        return told.stream().anyMatch(Streams.Told::resumed);
    }

    private static String api(Run coordinator) {
        return coordinator.awaitEvent("ready").path("api").asString();
    }
}
