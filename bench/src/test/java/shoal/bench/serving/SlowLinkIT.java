package shoal.bench.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import shoal.bench.report.FatJar;
import shoal.testkit.lab.Conditions;
import shoal.testkit.lab.Switch;

/** The bundled model on a link so slow that its layers travel as long as gigabytes do in a home. */
@Tag("deep")
@Tag("transfers")
class SlowLinkIT {
    /** Twice the time for which an answer waits while nothing advances. */
    private static final int OUTLASTED_SECONDS = 120;

    private static final String MODEL = "stories.gguf";
    private static final String PROMPT = "Once upon a time";
    private static final int TOKENS = 200;

    @Test
    @Timeout(600)
    void anAnswerOutlivesAReplacementThatFetchesForMinutes(@TempDir Path folder) throws Exception {
        Optional<String> whyNot = Switch.whyNot();
        assumeTrue(whyNot.isEmpty(), () -> whyNot.orElse(""));
        // In F32 it is large enough for a link that still carries full packets.
        Path model = folder.resolve(MODEL);
        List<String> quantize = FatJar.program();
        quantize.addAll(
                List.of("quantize", DraftModels.bundled().toString(), model.toString(), "F32", "--allow-requantize"));
        assertEquals(0, new ProcessBuilder(quantize).start().waitFor());
        // The model needs two machines, and the third gets none of its bytes in advance.
        List<String> keys = List.of(
                "compute.memoryBytes=" + Files.size(model) * 6 / 10,
                "compute.contextLength=256",
                "coordinator.spares=false",
                "coordinator.groups=never",
                "coordinator.warmUpSeconds=0");
        try (var house = HomeEvening.testbed(Conditions.WIFI, 100, keys, Path.of("target", "slow-link"))) {
            var desk = house.on("desk").up();
            var laptop = house.on("laptop")
                    .join(desk.firstInvitation(), "--no-standby")
                    .awaitStart();
            desk.command("pull", model.toString());
            Client.Answer whole = HomeEvening.ask(desk, MODEL, PROMPT, TOKENS, _ -> {});
            assertEquals(TOKENS, whole.tokens(), whole.error());

            var box =
                    house.on("box").join(desk.firstInvitation(), "--no-standby").awaitStart();
            long leastBytes = Files.size(model) * 4 / 10; // The desk has no room for them.
            box.link(Conditions.WIFI.withRate(leastBytes * Byte.SIZE / OUTLASTED_SECONDS, Duration.ofMillis(200)));
            laptop.link(Conditions.WIFI.withRate(
                    200_000, Duration.ofMillis(200))); // The answer is still under way when the kill has taken effect.
            Client.Answer hurt = HomeEvening.ask(desk, MODEL, PROMPT, TOKENS, piece -> {
                if (piece == 0) {
                    laptop.crash();
                }
            });

            assertEquals("", hurt.error());
            assertEquals(whole.text(), hurt.text());
            double[] gaps = hurt.sortedGapsMillis();
            assertTrue(gaps[gaps.length - 1] > 1000 * OUTLASTED_SECONDS, () -> gaps[gaps.length - 1] + " ms");
        }
    }
}
