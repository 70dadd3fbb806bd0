package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNull;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.codec.serving.PlainSurroundings.id;

import java.util.List;
import org.junit.jupiter.api.Test;
import shoal.codec.base.LayerRange;

class SetbacksTest {
    private final Setbacks setbacks = new Setbacks();

    private void refuse(int node) {
        var job = new RouteJob(false);
        job.tooLarge = new Holdings.Holding(id(node), new LayerRange(0, 1));
        setbacks.add(job, "full", false);
    }

    @Test
    void memoryLacksOnceThreeNodesHaveRefusedOrOneTwice() {
        assertFalse(setbacks.wasLoad());
        refuse(0);
        refuse(1);
        assertTrue(setbacks.wasOutrun() && setbacks.wasLoad() && !setbacks.wasUnableNode() && !setbacks.lacksMemory());
        refuse(2);
        assertTrue(setbacks.lacksMemory() && !setbacks.wasOutrun());
        setbacks.clear();
        refuse(0);
        refuse(0);
        assertTrue(setbacks.lacksMemory());
        setbacks.add(new RouteJob(false), "late", false);
        assertFalse(setbacks.wasLoad() || setbacks.lacksMemory());
    }

    @Test
    void eachNodeIsLeftOutInTurnWhileAllRoutesFail() {
        assertFalse(setbacks.haveAllRoutesFailed());
        for (int node : new int[] {0, 1, 0}) {
            setbacks.suspectNext(List.of(id(0), id(1)));
            assertEquals(id(node), setbacks.takeSuspect());
        }
        assertTrue(setbacks.haveAllRoutesFailed());
        setbacks.suspectNext(List.of(id(0)));
        assertNull(setbacks.takeSuspect());
    }
}
