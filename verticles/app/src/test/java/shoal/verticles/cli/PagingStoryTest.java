package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.testbed.Computer;
import shoal.verticles.testbed.Testbed;

/** Three machines hold a mixture, and two of them do not. */
@Tag("deep")
@Tag("failover")
final class PagingStoryTest {
    @Test
    void oneDiskTakesOverAtOnceAndPagingEndsWhenTheMachineIsBack(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory)
                .withOptions(
                        "--log-level=info",
                        "--set=compute.memoryBytes=4400000",
                        "--set=compute.contextLength=128",
                        "--set=coordinator.spares=false",
                        "--set=coordinator.placeBy=layers")) {
            var desk = testbed.on("desk").up();
            testbed.on("laptop").join(desk.invitation(), "--no-standby").awaitStart();
            var box = testbed.on("box").join(desk.invitation(), "--no-standby").awaitStart();
            desk.command(
                    "pull",
                    Checkout.MODEL.resolveSibling("stories-moe-q4_0.gguf").toString());
            String whole = Streams.answer(desk, 40);
            assertEquals(3, computing(desk), desk::said);
            box.crash();
            assertEquals(whole, Streams.answer(desk, 40));
            assertTrue(desk.machine().output().contains("layers 0-7: "), desk::said);
            testbed.await(() -> computing(desk) == 2);
            box.restart();
            testbed.await(() -> computing(desk) == 3);
            assertEquals(whole, Streams.answer(desk, 40));
        }
    }

    private static long computing(Computer machine) {
        return machine.get("/v1/shoal/nodes")
                .path("nodes")
                .valueStream()
                .filter(node -> !node.path("stages").isEmpty())
                .count();
    }
}
