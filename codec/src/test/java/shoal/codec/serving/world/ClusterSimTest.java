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

    /** A stage that came back kept released sequences; a standby waited for a dead leader's lease; two leaders counted different nodes. */
    @ParameterizedTest
    @ValueSource(longs = {215, 2177, 2010, 2950})
    void rareSeedsHold(long seed) {
        assertHolds(seed);
    }

    private static void assertHolds(long seed) {
        Cluster.Outcome outcome = Cluster.run(seed);
        assertNull(
                outcome.violation(),
                () -> String.join("\n", outcome.story()) + "\n./shoal bench cluster --seeds 1 --seed " + seed);
    }
}
