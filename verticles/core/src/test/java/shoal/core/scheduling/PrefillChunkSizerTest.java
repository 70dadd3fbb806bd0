package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.core.placement.PipelineSpeed;

class PrefillChunkSizerTest {
    /** A GPU that copies experts from the host takes nearly as long for a short chunk as for a full one. */
    @ParameterizedTest
    @ValueSource(doubles = {1.3, 2, 3, 5, 20})
    void chunksWithAFixedCostGrowBackAfterASlowOne(double slowdown) {
        var sizing = new PrefillChunkSizer();
        for (int chunk = 0; chunk < 12; chunk++) {
            int tokens = sizing.alone();
            sizing.tookAlone(tokens, (long) ((900_000 + 400 * tokens) * (chunk == 1 ? slowdown : 1)));
        }
        assertEquals(MicroBatchBuilder.MOST_CHUNK, sizing.alone());
    }

    @Test
    void chunksOfCostlyTokensTryALongerOneOnce() {
        var sizing = new PrefillChunkSizer();
        sizing.tookAlone(256, 1_000_000);
        sizing.tookAlone(256, 256 * 25_000);
        int longer = 0;
        for (int chunk = 0; chunk < 12; chunk++) {
            int tokens = sizing.alone();
            longer += tokens > 32 ? 1 : 0;
            sizing.tookAlone(tokens, tokens * 25_000L);
        }
        assertEquals(1, longer);
    }

    @Test
    void aCrowdsChunksFillOneBudgetAndKeepTheirShareBesideDeepAnswers() {
        var speed = new PipelineSpeed(100_000, 10_000, 0.3, 0);
        var prompt = new PrefillChunkSizer();
        assertEquals(30, prompt.inCrowd(speed, 0));
        assertEquals(27, prompt.inCrowd(speed, 3));
        prompt.tookInCrowd(speed, 30, 700_000);
        assertEquals(12, prompt.inCrowd(speed, 3));
        prompt.tookInCrowd(speed, 15, 5_000_000);
        assertEquals(9, prompt.inCrowd(speed, 3));
    }
}
