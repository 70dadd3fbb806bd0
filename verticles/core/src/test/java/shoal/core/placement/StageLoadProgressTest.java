package shoal.core.placement;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;
import static shoal.core.serving.PlainSurroundings.id;

import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.Test;
import shoal.codec.base.ByteSize;
import shoal.codec.base.LayerRange;
import shoal.codec.command.Command;

/** Node 1 loads 100 MB, and node 2 loads 200 MB. */
final class StageLoadProgressTest {
    private static final long SECOND = 1_000_000_000;
    private static final long MEGABYTE = 1_000_000;
    private static final Set<Long> BOTH = Set.of(1L, 2L);

    private final StageLoadProgress loads = new StageLoadProgress();

    StageLoadProgressTest() {
        for (int node = 1; node <= 2; node++) {
            loads.begun(node, new Holding(id(node), new LayerRange(node, node)), node, node * 100 * MEGABYTE, 0);
        }
    }

    private boolean tells(int node, int percent, @Nullable Integer secondsLeft, long nowNanos) {
        var progress = new Command.ShardProgress(
                node, node * percent * MEGABYTE, node * 100 * MEGABYTE, secondsLeft, null, Map.of());
        return loads.heard(id(node), progress, BOTH, nowNanos);
    }

    @Test
    void onlyNewBytesOfAnAwaitedLoadAreProgress() {
        assertTrue(tells(1, 10, null, 0));
        assertFalse(tells(1, 10, null, 0));
        assertTrue(tells(1, 11, null, 0));
        assertFalse(tells(3, 11, null, 0));
        loads.ended(1);
        assertFalse(tells(1, 12, null, 0));
    }

    @Test
    void aNodeThatHasItsBytesMayBeSilentForAsLongAsASlowDiskReadsThem() {
        Set<Long> first = Set.of(1L);
        assertTrue(loads.mayBeOpening(first, 10 * SECOND - 1));
        assertFalse(loads.mayBeOpening(first, 10 * SECOND));
        tells(1, 99, 1, 20 * SECOND);
        assertFalse(loads.mayBeOpening(first, 20 * SECOND));
        tells(1, 100, 0, 30 * SECOND);
        assertTrue(loads.mayBeOpening(first, 40 * SECOND - 1));
        assertFalse(loads.mayBeOpening(first, 40 * SECOND));
    }

    @Test
    void theLoadThatTakesLongestIsDescribed() {
        String first = "node " + id(1).toShortHex();
        String second = "node " + id(2).toShortHex();
        assertEquals("", loads.describe(Set.of()));
        assertEquals(first + " opens layers 1-1", loads.describe(Set.of(1L)));
        tells(2, 25, 40, 0);
        assertEquals(
                second + " fetches layers 2-2, about 40 s left (25 % of " + ByteSize.text(200 * MEGABYTE) + ")",
                loads.describe(BOTH));
        tells(1, 50, null, 0);
        assertEquals(
                first + " fetches layers 1-1 (50 % of " + ByteSize.text(100 * MEGABYTE) + ")", loads.describe(BOTH));
        tells(1, 100, null, 0);
        assertTrue(loads.describe(BOTH).startsWith(second));
    }
}
