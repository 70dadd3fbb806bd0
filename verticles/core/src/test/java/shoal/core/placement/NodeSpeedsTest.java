package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.time.Duration;
import java.util.List;
import java.util.Random;
import java.util.stream.DoubleStream;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.LayerRange;
import shoal.codec.gguf.LayerWeights;
import shoal.codec.wire.StageEntry;

/** Four layers of 100 MB and a head of 200 MB. Node 0 has the first two layers, and node 1 the rest. */
class NodeSpeedsTest {
    private static final List<StageEntry> STAGES =
            List.of(new StageEntry(id(0), new LayerRange(0, 1)), new StageEntry(id(1), new LayerRange(2, 3)));

    private final NodeSpeeds speeds = new NodeSpeeds();

    NodeSpeedsTest() {
        speeds.describe(LayerWork.of(IntStream.range(0, 4)
                .mapToObj(layer ->
                        new LayerWeights.Part(new LayerRange(layer, layer), 0, layer == 3 ? 300_000_000 : 100_000_000))
                .toList()));
    }

    /** Node 0 takes 0.2 ns a byte for a step and 0.01 for a token, node 1 takes 0.1 and 0.03. */
    private void compute(int tokens, int sampled, int depth, double slowdown, double slowdownOfLast) {
        double first = 200e6 * (0.2 + 0.01 * tokens);
        double last = 200e6 * (0.1 + 0.03 * tokens) + (sampled == 0 ? 0 : 200e6 * (0.1 + 0.03 * sampled));
        speeds.computed(
                STAGES,
                new NodeSpeeds.Batch(tokens, sampled, depth),
                List.of((int) (slowdown * first / 1000), (int) (slowdownOfLast * last / 1000)),
                0);
    }

    private void work(int rounds, double slowdownOfLast) {
        var random = new Random(1);
        for (int round = 0; round < rounds; round++) {
            compute(1, 1, 0, random.nextDouble(0.9, 1.1), slowdownOfLast * random.nextDouble(0.9, 1.1));
            compute(128, 0, 0, random.nextDouble(0.9, 1.1), slowdownOfLast * random.nextDouble(0.9, 1.1));
        }
    }

    private void assertSpeed(double step, double token, NodeSpeeds.Speed speed) {
        assertEquals(step, speed.stepNanos(), 0.08 * step, speed::toString);
        assertEquals(token, speed.tokenNanos(), 0.08 * token, speed::toString);
    }

    @Test
    void stepsAndPromptsAreToldApartThoughTheFirstBatchIsCold() {
        compute(1, 1, 0, 50, 50);
        assertFalse(speeds.isMeasured(id(0)));
        work(100, 1);
        assertSpeed(0.2, 0.01, speeds.usual(id(0)));
        assertSpeed(0.1, 0.03, speeds.usual(id(1)));
        assertEquals(0.75, speeds.of(STAGES, 0).slowestShare(), 0.05);
        assertEquals(128, speeds.promptTokensEach(), 2);
        assertEquals((21 + 4.33) / 2, speeds.promptSpeedup(), 1);
    }

    @Test
    void aNodeWithoutWorkCountsLikeTheOthersScaledByItsProbe() {
        speeds.probed(id(0), 10e9);
        speeds.probed(id(1), 10e9);
        speeds.probed(id(2), 5e9);
        assertEquals(5e9, speeds.usual(id(2)).bytesPerSecond(), 1);
        work(100, 1);
        assertSpeed(2 * Math.sqrt(0.2 * 0.1), 2 * Math.sqrt(0.01 * 0.03), speeds.usual(id(2)));
    }

    @Test
    void aLoneRequestSeesLikeProbesAsEqualAndANodeThatHasSlowedDownAsSlow() {
        List<LikeSpeeds.Told> told = List.of(
                new LikeSpeeds.Told(id(0), "", new SpeedWindow.Estimate(8_000, 9_000)),
                new LikeSpeeds.Told(id(1), "", new SpeedWindow.Estimate(7_600, 8_400)));
        speeds.probed(told, 0);
        speeds.probed(id(1), 8_000);
        assertEquals(
                new LikeSpeeds.Settled(8_000, 7_600, 8_400, false),
                speeds.lone().get(id(1)));
        speeds.slowed(id(0), 0);
        speeds.probed(told, 1);
        assertEquals(2_000, speeds.probe(id(0)));
        speeds.probed(told, Duration.ofMinutes(4).toNanos());
        assertEquals(8_000, speeds.probe(id(0)));
    }

    @Test
    void aDeepPromptSlowsNoNodeButShowsOneThatLags() {
        work(100, 1);
        IntStream.range(0, 100).forEach(_ -> compute(128, 0, 20_000, 3, 3));
        assertSpeed(0.2, 0.01, speeds.usual(id(0)));
        IntStream.range(0, 8).forEach(_ -> compute(128, 0, 20_000, 3, 9));
        assertEquals(9, speeds.recent(id(1)).tokenNanos() / speeds.recent(id(0)).tokenNanos(), 1);
    }

    @Test
    void aNodeThatSlowsDownIsFollowedAndForgivenOnlyWithoutALoad() {
        work(100, 1);
        work(3, 4);
        assertTrue(speeds.isDrifting());
        work(200, 4);
        assertFalse(speeds.isDrifting());
        assertEquals(0.12, speeds.usual(id(1)).tokenNanos(), 0.01);

        long later = Duration.ofMinutes(11).toNanos();
        speeds.expire(later, later);
        assertTrue(speeds.isMeasured(id(1)));
        speeds.expire(later, 0);
        assertFalse(speeds.isMeasured(id(1)));
    }

    @Test
    void aLinkCountsWithTheBestOfItsLastThreeTransfers() {
        DoubleStream.of(9, 5, 1, 2).forEach(rate -> speeds.carried(id(1), rate));
        assertEquals(5, speeds.linkBytesPerSecond(id(1)));
    }
}
