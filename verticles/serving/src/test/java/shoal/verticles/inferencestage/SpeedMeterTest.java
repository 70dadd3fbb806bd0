package shoal.verticles.inferencestage;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.base.Hash256;

final class SpeedMeterTest {
    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void trialTokensAndRealOnesAreSamples(boolean isTrial, @TempDir Path folder) throws IOException {
        try (var host = new StageRegistry(NodeMemoryBudgetTest.offering(2_000_000), folder)) {
            SpeedMeter meter = host.speedMeter();
            meter.measure();
            host.open(NodeMemoryBudgetTest.tinyStage(folder));
            assertEquals(0, meter.samples());

            if (isTrial) {
                meter.measure();
            } else {
                meter.computed(host.find(Hash256.ZERO, NodeMemoryBudgetTest.LAYERS), 1_000_000);
            }

            assertEquals(1, meter.samples());
            assertFalse(meter.takeWishForSpeeds());
            assertEquals(1, meter.speeds().size());
            assertTrue(meter.takeWishForSpeeds());
            assertFalse(meter.takeWishForSpeeds());
        }
    }
}
