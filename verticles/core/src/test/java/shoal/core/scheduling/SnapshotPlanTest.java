package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.Test;

class SnapshotPlanTest {
    private final SnapshotPlan plan = new SnapshotPlan();

    @Test
    void aFollowUpKeepsTheInheritedSnapshotsThatAreNearestToItsLandmarks() {
        plan.aim(new int[100], 100, Set.of(), 0, 0);
        plan.hold(List.of(1024, 3072, 3600, 3984, 4080));
        plan.aim(new int[4096], 4096, Set.of(), 4000, 4010);
        assertFalse(plan.has(4080));
        assertTrue(plan.has(3984));
        assertEquals(List.of(4080, 4000, 3984, 3600, 1024), plan.landmarks());
    }

    @Test
    void ofTheChunksInFlightOnlyOneKeepsItsCheckpoint() {
        plan.hold(List.of(256));
        assertEquals(List.of(256, 768), plan.wanted(768, 1100, 300, 5000));
        plan.hold(List.of(256, 512));
        assertEquals(List.of(256, 512), plan.wanted(768, 1100, 300, 5000));
    }
}
