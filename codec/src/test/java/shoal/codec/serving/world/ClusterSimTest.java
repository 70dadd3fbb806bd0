package shoal.codec.serving.world;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertNull;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import shoal.codec.sim.SeedSource;

class ClusterSimTest {
    @Test
    void aSeedTellsOneStory() {
        for (long seed = 1; seed <= 10; seed++) {
            assertEquals(Cluster.run(seed).story(), Cluster.run(seed).story());
        }
    }

    @ParameterizedTest
    @SeedSource(value = 1000, quick = 100)
    void everyPromiseHolds(long seed) {
        assertHolds(seed);
    }

    /**
     * In turn: a stage comes back with released sequences; a dead leader's node is lost before it; two leaders count different nodes; a
     * liar regenerates audited tokens; an older node serves a rival; a stage is lost while the others join; a resumed answer meets new prompts; two leaders step down for each other.
     */
    @ParameterizedTest
    @ValueSource(longs = {215, 2177, 2010, 14034, 38366, 56248, 20636, 98222})
    void rareSeedsHold(long seed) {
        assertHolds(seed);
    }

    @ParameterizedTest
    @SeedSource(value = 30, quick = 3)
    void everyPromiseHoldsAtRealSize(long seed) {
        assertHolds(Cluster.runAtRealSize(seed), " --real-size");
    }

    private static void assertHolds(long seed) {
        assertHolds(Cluster.run(seed), "");
    }

    private static void assertHolds(Cluster.Outcome outcome, String option) {
        assertNull(
                outcome.violation(),
                () -> String.join("\n", outcome.story()) + "\n./shoal bench cluster --seeds 1 --seed " + outcome.seed()
                        + option);
    }
}
