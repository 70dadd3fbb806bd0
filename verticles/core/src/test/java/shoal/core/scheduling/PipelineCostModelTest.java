package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;

final class PipelineCostModelTest {
    private final PipelineCostModel model = new PipelineCostModel();

    private void back(int times, long betweenMicros, boolean queued) {
        for (int i = 0; i < times; i++) {
            model.learn(1, List.of(100), betweenMicros, queued);
        }
    }

    @Test
    void theCostsAreThoseOfTheSlowestStage() {
        for (int tokens = 1; tokens <= 8; tokens++) {
            assertFalse(model.isKnown());
            model.learn(tokens, List.of(10 * tokens, 500 + 100 * tokens), 0, false);
        }
        assertTrue(model.isKnown());
        assertEquals(100, model.perTokenMicros(), 1e-6);
        assertEquals(500, model.fixedMicros(), 1e-6);
        assertEquals(2500, model.micros(20), 1e-6);
        assertEquals(200, model.stages().getFirst().micros(20), 1e-6);
    }

    @Test
    void batchesOfOneSizeCountAQuarterForTheirTokens() {
        model.learn(2, List.of(800), 0, false);
        assertEquals(List.of(100.0, 600.0), List.of(model.perTokenMicros(), model.fixedMicros()));
    }

    @Test
    void theLinksLeastTimeIsForgottenAfterTwoWindows() {
        back(1, 50, false);
        back(126, 900, false);
        assertEquals(50, model.betweenMicros());
        back(1, 900, false);
        assertEquals(900, model.betweenMicros());
    }

    @Test
    void aLongPromptDoesNotPassForASlowLink() {
        back(1, 50, false);
        back(1000, 900, true);
        assertEquals(50, model.betweenMicros());
    }

    @Test
    void otherNodesAreMeasuredAnewWithTheirFirstBatch() {
        back(65, 50, false);
        model.forgetLinks();
        assertEquals(50, model.betweenMicros());
        back(1, 900, false);
        back(1, 2000, false);
        assertEquals(900, model.betweenMicros());
    }
}
