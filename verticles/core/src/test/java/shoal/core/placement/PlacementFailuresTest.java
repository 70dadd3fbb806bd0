package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.LayerRange;

class PlacementFailuresTest {
    private final PlacementFailures failures = new PlacementFailures();

    private void refuse(int node) {
        var job = new PipelineSetupJob(false);
        job.tooLarge = new Holding(id(node), new LayerRange(0, 1));
        failures.add(job, "full", false);
    }

    @Test
    void memoryLacksOnceThreeNodesHaveRefusedOrOneTwice() {
        assertFalse(failures.wasLoad());
        refuse(0);
        refuse(1);
        assertTrue(failures.wasOutrun() && failures.wasLoad() && !failures.wasUnableNode() && !failures.lacksMemory());
        refuse(2);
        assertTrue(failures.lacksMemory() && !failures.wasOutrun());
        failures.clear();
        refuse(0);
        refuse(0);
        assertTrue(failures.lacksMemory());
        failures.add(new PipelineSetupJob(false), "late", false);
        assertFalse(failures.wasLoad() || failures.lacksMemory());
    }

    @Test
    void eachNodeIsLeftOutInTurnWhileAllRoutesFail() {
        assertFalse(failures.haveAllRoutesFailed());
        for (int node : new int[] {0, 1, 0}) {
            failures.suspectNext(List.of(id(0), id(1)));
            assertEquals(id(node), failures.takeSuspect());
        }
        assertTrue(failures.haveAllRoutesFailed());
        failures.suspectNext(List.of(id(0)));
        assertNull(failures.takeSuspect());
    }
}
