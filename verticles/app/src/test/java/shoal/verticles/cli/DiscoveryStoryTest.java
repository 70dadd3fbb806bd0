package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.verticles.TinyModels;
import shoal.verticles.testbed.Testbed;

/** Which coordinators ask the nodes what they hold. */
@Tag("crowds")
final class DiscoveryStoryTest {
    @Test
    void onlyTheLeaderAsksAllNodesWhenAnotherModelComesAndGoes(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.story(directory).withOptions("--log-level=debug")) {
            var desk = testbed.on("desk").up(Checkout.MODEL.toString(), Checkout.WITHOUT_DRAFTS);
            var laptop = testbed.on("laptop").join(desk.invitation()).awaitLog("stands by for desk");
            desk.command(
                    "pull", TinyModels.file("../embeddings/bert").normalize().toString());
            for (int round = 0; round < 3; round++) {
                assertEquals(
                        200,
                        desk.request("POST", "/api/embed", "{\"model\":\"bert\",\"input\":\"a\"}")
                                .statusCode());
                desk.command("stop", "bert");
            }
            assertTrue(desk.said().contains("asks all 2 nodes"));
            // On a busy test machine the standby may take over, and then it must ask.
            assertFalse(laptop.said().split("works under term")[0].contains("asks all"), laptop::said);
        }
    }
}
