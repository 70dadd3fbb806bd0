package shoal.verticles.cli;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Namespaces;
import shoal.verticles.testbed.Testbed;

/** Two machines share a model, with a direct cable beside their Wi-Fi. */
@Tag("deep")
@Tag("routers")
final class CableIT {
    @Test
    void aCableIsTakenOnceItIsPluggedInAndAnAnswerOutlivesIt(@TempDir Path directory) throws Exception {
        try (Testbed testbed = Checkout.onSwitch(directory, Checkout.launcher())) {
            var desk = testbed.on("desk").up(Checkout.MODEL.toString(), Checkout.FIVE_LAYERS, Checkout.WITHOUT_DRAFTS);
            var laptop = testbed.on("laptop")
                    .link(Conditions.WIFI.withRate(20_000_000, Duration.ofMillis(50)))
                    .join(desk.invitation());
            String whole = Streams.answer(desk.awaitLine("laptop (layers "), 200);
            Namespaces network = testbed.network().namespaces();
            network.cable("desk", "169.254.7.1/16", "laptop", "169.254.7.2/16");
            desk.awaitOutput("169.254.7.2, best of 2 paths", "status", "--details");
            laptop.awaitOutput("169.254.7.1, best of 2 paths", "status", "--details");
            try (var client = new Streams(desk, 200)) {
                Streams.UnderWay answer = client.begin(1);
                answer.awaitAll();
                network.run("desk", "ip link set laptop down");
                assertEquals(List.of(whole), answer.texts());
            }
            laptop.awaitOutput("its own address can be reached", "status", "--details");
        }
    }
}
