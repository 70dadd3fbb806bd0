package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.testkit.lab.Run;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Memory, threads and device change while the machines run and answer. */
@Tag("stories")
final class ComputeStoryTest {
    private static final String MODEL = Checkout.MODEL.toString();

    private Testbed testbed;

    @BeforeEach
    void begin(@TempDir Path directory) throws Exception {
        testbed = Checkout.story(directory).withOptions("--log-level=info");
    }

    @AfterEach
    void end() {
        testbed.close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"threads=3", "memory=1G", "device=cpu"})
    void anAnswerGoesOnAtTheOnlyMachine(String setting) throws Exception {
        var desk = testbed.on("desk").up(MODEL, Checkout.WITHOUT_DRAFTS);
        assertAnswersThrough(desk, desk, setting);
        assertEquals(
                2,
                desk.machine().errors().stream()
                        .filter(line -> line.contains("kernels: "))
                        .count(),
                desk::said);
    }

    @ParameterizedTest
    @ValueSource(strings = {Checkout.FIVE_LAYERS, "--set=coordinator.groups=always"})
    void answersGoOnWhileEachOfTwoMachinesChanges(String sharing) throws Exception {
        var desk = testbed.withOptions(sharing).on("desk").up(MODEL, Checkout.WITHOUT_DRAFTS);
        var laptop = testbed.on("laptop").join(desk.invitation()).awaitLine("the whole model is here");
        for (Computer changed : List.of(laptop, desk)) {
            testbed.await(() -> layers(desk, "laptop") > 0 && layers(desk, "desk") > 0
                    || !desk.get("/v1/shoal/nodes").path("groups").isEmpty());
            assertAnswersThrough(laptop, changed, "threads=1");
        }
    }

    @Test
    void lessMemoryMovesLayersAndMoreBringsThemBackWhileTheOwnerIsOff() throws Exception {
        var desk = testbed.on("desk").up(MODEL, "--context=128");
        String expected = Streams.answer(desk, 20);
        var laptop = testbed.on("laptop");
        laptop.command("config", "set", "memory", "5500000");
        laptop.join(desk.invitation()).awaitLine("the whole model is here");

        desk.command("config", "set", "memory", "5500000");
        assertEquals(expected, Streams.answer(desk, 20));
        assertTrue(layers(desk, "desk") > 0 && layers(desk, "laptop") > 0, testbed::said);

        desk.crash();
        laptop.awaitLog("too little memory");
        laptop.command("config", "unset", "memory");
        assertEquals(expected, Streams.answer(laptop, 20));
    }

    @Test
    void aDeviceThatIsNotThereIsRefusedAndNotSaved() throws Exception {
        var desk = testbed.on("desk").up(MODEL);
        String expected = Streams.answer(desk, 20);

        Endings.assertRefused("compute.device stays auto: ", desk.attempt("config", "set", "device", "cuda:9"));

        assertEquals("auto", desk.command("config", "get", "device"));
        assertEquals(expected, Streams.answer(desk, 20));
    }

    /** A client asks without a pause, so that the change meets an answer. */
    private void assertAnswersThrough(Computer asked, Computer changed, String setting) throws Exception {
        String expected = Streams.answer(asked, 100);
        Run change = changed.start("config", "set", setting).closeInput();
        do {
            assertEquals(expected, Streams.answer(asked, 100), testbed::said);
        } while (change.process.isAlive());
        assertFalse(change.awaitSuccess().out().contains("next start"), change::said);
        assertEquals(expected, Streams.answer(asked, 100), testbed::said);
    }

    private static int layers(Computer asked, String machine) {
        return asked.get("/v1/shoal/nodes")
                .path("nodes")
                .valueStream()
                .filter(node -> node.path("name").asString("").equals(machine))
                .flatMap(node -> node.path("stages").valueStream())
                .mapToInt(range -> range.path(1).asInt() + 1 - range.path(0).asInt())
                .sum();
    }
}
