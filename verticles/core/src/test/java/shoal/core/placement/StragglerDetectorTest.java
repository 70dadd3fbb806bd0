package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.random.RandomGenerator;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import shoal.codec.base.SeedSource;
import shoal.testkit.sim.Simulation;

@Tag("serving-seeds")
final class StragglerDetectorTest {
    /** Other work on the machine, long prompts and single outliers are no reason to move away. */
    @ParameterizedTest
    @SeedSource(value = 100, quick = 20)
    void aBusyMachineIsNotSlow(long seed) {
        RandomGenerator random = Simulation.of(seed).random("times", 0);
        var pace = new StragglerDetector();
        for (int i = 0; i < 2000; i++) {
            int tokens = random.nextInt(4) == 0 ? random.nextInt(1, 64) : 1;
            long micros = tokens * random.nextLong(10_000, 30_000);
            boolean outlier = random.nextInt(20) == 0;
            assertFalse(
                    pace.isSlow(0, StageLoad.Shape.of(tokens, 0, false), outlier ? 10 * micros : micros),
                    "seed " + seed);
        }
    }

    @ParameterizedTest
    @SeedSource(value = 100, quick = 20)
    void aMachineThatBecomesSlowIsNoticedSoonAndOnce(long seed) {
        RandomGenerator random = Simulation.of(seed).random("times", 0);
        var pace = new StragglerDetector();
        for (int i = 0; i < 200; i++) {
            assertFalse(
                    pace.isSlow(0, StageLoad.Shape.of(1, 0, false), random.nextLong(10_000, 15_000)), "seed " + seed);
        }
        int noticed = -1;
        for (int i = 0; i < 2 * StragglerDetector.LATE; i++) {
            if (pace.isSlow(0, StageLoad.Shape.of(1, 0, false), random.nextLong(100_000, 200_000))) {
                assertTrue(noticed < 0, "seed " + seed);
                noticed = i;
            }
        }
        assertTrue(noticed >= 0 && noticed < StragglerDetector.LATE, "after " + noticed + ", seed " + seed);
    }

    @Test
    void whatIsQuickAnywayIsNeverSlow() {
        var pace = new StragglerDetector();
        for (int i = 0; i < 100; i++) {
            assertFalse(pace.isSlow(0, StageLoad.Shape.of(1, 0, false), 10));
        }
        for (int i = 0; i < 100; i++) {
            assertFalse(pace.isSlow(0, StageLoad.Shape.of(1, 0, false), 10_000));
        }
    }

    /** Of all micro-batches that came before it took up the pipeline it sees the sum only, and learns nothing from it. */
    @Test
    void namesTheStageThatBecameSlow() {
        var load = new StageLoad();
        load.reset(3, Set.of());
        load.add(1000, 0, false, List.of(1, 1, 1));
        var pace = new StragglerDetector();
        var slow = new ArrayList<Integer>();
        for (int i = 0; i < 100; i++) {
            slow.addAll(pace.look(load));
            load.add(1, 0, false, List.of(10_000, i < 50 ? 10_000 : 100_000, 10_000));
        }
        assertEquals(List.of(1), slow);
    }
}
