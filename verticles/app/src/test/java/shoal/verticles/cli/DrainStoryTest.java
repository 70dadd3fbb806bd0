package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** A machine lets answers finish before it ends. Only the attic has memory, and an answer lasts for minutes while its link is slow. */
@Tag("stories")
final class DrainStoryTest {
    private static final String NO_MEMORY = "--set=compute.memoryBytes=1000";
    private static final String TEXTS = "/v1/completions";
    private static final String KEPT = "/v1/shoal/streams/kept-" + "1".repeat(32);
    private static final String SHORT = "{\"prompt\":\"Once\",\"max_tokens\":1}";
    private static final String LONG = "{\"prompt\":\"Once\",\"max_tokens\":480,\"ignore_eos\":true,\"stream\":true}";

    private Testbed testbed;
    private Computer desk;
    private Computer attic;

    @BeforeEach
    void begin(@TempDir Path directory) throws Exception {
        testbed = Checkout.storyWithLinks(directory);
        desk = testbed.on("desk")
                .up(Checkout.MODEL.toString(), NO_MEMORY, Checkout.WITHOUT_DRAFTS, "--set=cluster.drainSeconds=100");
        attic = testbed.on("attic").join(desk.invitation(), "--no-standby");
        awaitStatus(200, attic);
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    private void awaitStatus(int status, Computer machine) throws Exception {
        testbed.await(() -> machine.request("POST", TEXTS, SHORT).statusCode() == status);
    }

    private CompletableFuture<String> beginAnswer(Computer machine, String path) throws Exception {
        attic.link(Conditions.of(0, 100));
        long before = writing();
        var answer = CompletableFuture.supplyAsync(
                () -> machine.request("POST", path, LONG).body(), Thread::startVirtualThread);
        testbed.await(() -> writing() > before);
        return answer;
    }

    private long writing() {
        return desk.command("ps")
                .lines()
                .filter(line -> line.contains("writing"))
                .count();
    }

    private static void assertWhole(CompletableFuture<String> answer) {
        assertTrue(
                answer.join().contains("\"finish_reason\":\"length\"")
                        && !answer.join().contains("\"error\""),
                answer::join);
    }

    @Test
    void theOwnerFinishesItsClientsKeptAndCoordinatedAnswers() throws Exception {
        var answers = List.of(beginAnswer(desk, TEXTS), beginAnswer(desk, KEPT), beginAnswer(attic, TEXTS));
        Run down = desk.start("down");
        down.awaitLine("Waiting up to 120 s for 3 answers");

        for (String path : List.of(TEXTS, KEPT.replace("11", "22"))) {
            var refused = desk.request("POST", path, SHORT);
            assertEquals(503, refused.statusCode(), refused::body);
            assertTrue(refused.headers().firstValue("Retry-After").isPresent());
        }
        assertEquals(503, desk.request("GET", "/health", "").statusCode());
        assertEquals(429, attic.request("POST", TEXTS, SHORT).statusCode());

        attic.reconnect();
        answers.forEach(DrainStoryTest::assertWhole);
        assertFalse(down.awaitSuccess().output().contains("did not finish"), down::said);
        assertEquals(0, desk.machine().awaitExit());
    }

    @Test
    void theOnlyMachineWithTheLayersWaitsAndServesAgainIfThatIsCalledOff() throws Exception {
        var first = beginAnswer(desk, TEXTS);
        Run calledOff = attic.start("down");
        calledOff.awaitLine("for 1 answer");
        testbed.await(() -> desk.request("GET", "/health", "").statusCode() == 503);
        calledOff.close();
        awaitStatus(200, attic);

        Run down = attic.start("down", "--wait=10m");
        down.awaitLine("Waiting up to 600 s");
        awaitStatus(503, desk);
        attic.reconnect();
        assertWhole(first);
        down.awaitSuccess();
    }

    @Test
    void aMachineThatOthersReplaceDoesNotWaitForTheAnswer() throws Exception {
        var answer = beginAnswer(desk, TEXTS);
        Run down = attic.start("down");
        down.awaitLine("for 1 answer");
        desk.command("config", "set", "memory", "1GB");

        assertFalse(down.awaitSuccess().output().contains("did not finish"), down::said);
        assertWhole(answer);
    }

    @Test
    void anAnswerThatIsCutEndsWithAnError() throws Exception {
        var forwarded = beginAnswer(attic, TEXTS);
        var kept = beginAnswer(desk, KEPT);
        assertTrue(desk.attempt("down", "--wait=soon").said().contains("such as 30s"));

        assertTrue(attic.command("down", "--wait=1s").contains("did not finish"));
        assertFalse(desk.command("down", "--now").contains("Waiting"));
        for (var answer : List.of(forwarded, kept)) {
            assertTrue(
                    answer.join().matches("(?s).*data: \\{\"error\".*shutting down.*service_unavailable.*"),
                    answer::join);
        }
    }

    @Test
    void aServicesSignalWaitsToo() throws Exception {
        var answer = beginAnswer(desk, TEXTS);
        desk.machine().terminate();
        awaitStatus(503, desk);
        attic.reconnect();
        assertWhole(answer);
        assertEquals(0, desk.machine().awaitExit());
    }

    @Test
    void aSilentCoordinatorIsNotTakenForAnIdleOne() throws Exception {
        var _ = beginAnswer(desk, TEXTS);
        attic.awaitOutput("1 request", "ps");
        attic.cut();

        attic.machine().terminate();

        attic.awaitLog("for 1 answer");
    }
}
