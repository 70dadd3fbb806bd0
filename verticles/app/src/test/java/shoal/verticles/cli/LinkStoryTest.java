package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Conditions;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Two machines share a model over a link that is bad, and then gone. */
@Tag("stories")
final class LinkStoryTest {
    private static final String MODEL = Checkout.MODEL.toString();

    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws Exception {
        testbed = Checkout.storyWithLinks(directory).withOptions("--log-level=info");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    @Test
    void anAnswerIsTheSameOverASlowLossyAndJitteryLink() throws Exception {
        Conditions wifi =
                Conditions.of(0.02, 10).withJitter(Duration.ofMillis(10)).withRate(50_000_000, Duration.ofMillis(100));
        var desk = testbed.on("desk").up(MODEL, Checkout.FIVE_LAYERS, Checkout.WITHOUT_DRAFTS);
        var laptop = testbed.on("laptop").link(wifi).join(desk.invitation());
        desk.awaitLine("laptop (layers ");

        long begun = System.nanoTime();
        String overWifi = Streams.answer(laptop, 40);
        assertTrue(System.nanoTime() - begun >= 40 * 2 * wifi.delayNanos(), "each token crosses the link twice");

        laptop.reconnect();
        assertEquals(Streams.answer(desk, 40), overWifi);
    }

    @Test
    void anAnswerSurvivesACutAndTheMachineComesBack() throws Exception {
        var desk = testbed.on("desk").up(MODEL, Checkout.FIVE_LAYERS, Checkout.WITHOUT_DRAFTS);
        var laptop = testbed.on("laptop").link(Conditions.WIFI).join(desk.invitation());
        try (var client = new Streams(desk.awaitLine("laptop (layers "), 200)) {
            Streams.UnderWay answer = client.begin(1);
            answer.awaitAll();

            laptop.cut();
            desk.awaitLog("it has been silent").command("config", "set", "memory", "1G");

            assertTrue(answer.told().getFirst().last().at("/shoal/recoveries").asInt() > 0);

            laptop.reconnect();
            desk.awaitLog("laptop stands by for layers");
            assertEquals(answer.texts(), List.of(Streams.answer(laptop.restart(), 200)));
        }
    }

    @Test
    void aChangeOfThreadsDoesNotWaitForLayersThatStillTravel() throws Exception {
        var desk = testbed.on("desk").up(MODEL, Checkout.FIVE_LAYERS);
        var laptop = testbed.on("laptop").link(Conditions.WIFI.withRate(400_000, Duration.ofSeconds(1)));
        laptop.join(desk.invitation(), "--no-standby")
                .awaitLog("[LOAD_SHARD] Shard ")
                .awaitStart();

        assertEquals("compute.threads is 1.", laptop.command("config", "set", "threads", "1"));

        assertFalse(laptop.machine().out().contains("are ready here"), laptop::said);
        laptop.reconnect();
        desk.awaitLine("ready on ");
        assertFalse(Streams.answer(laptop, 5).isEmpty());
    }

    @Test
    void anOwnerThatRestartedWhileCutOffServesOnceItIsBack() throws Exception {
        Computer desk = testbed.on("desk").up().awaitStart();
        Computer laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("joined");
        desk.command("pull", Checkout.MODEL.toString());
        desk.command("config", "set", "memory", "1000000");
        desk.cut();
        desk.crash();
        String said = ask(desk.restart()).body();
        assertTrue(said.contains("needs laptop, which is off"), said);
        desk.reconnect();
        testbed.await(() -> ask(desk).statusCode() == 200);
        assertFalse(desk.machine().output().contains("canary token did not pass"), desk::said);
        assertFalse(Streams.answer(laptop, 4).isEmpty());
    }

    private static HttpResponse<String> ask(Computer machine) {
        return machine.request(
                "POST", "/v1/completions", "{\"model\": \"default\", \"prompt\": \"Once\", \"max_tokens\": 4}");
    }
}
