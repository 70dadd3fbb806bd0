package shoal.core.swarm;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.List;
import org.junit.jupiter.api.Test;

class SuperSeedingTest {
    private static final long SECOND = 1_000_000_000L;
    private static final int PIECES = 100;
    private static final PeerKey A = new PeerKey(1);
    private static final PeerKey B = new PeerKey(2);
    private static final PeerKey C = new PeerKey(3);

    /** All pieces but the last go to A, which has them at once, and then to B. The last one gets to A alone. */
    private static SuperSeeding spreadWithin(long nanos) {
        var copies = new SuperSeeding(PIECES);
        copies.give(A, 0, PIECES);
        copies.sent(A, 0, PIECES, 0);
        copies.has(A, 0, PIECES, 0);
        copies.has(B, 0, PIECES - 1, nanos);
        return copies;
    }

    private static boolean givesTheLast(SuperSeeding copies, long nowNanos) {
        return copies.mayGive(C, PIECES - 1, 1, nowNanos);
    }

    @Test
    void waitsLongerWhereSecondCopiesTakeLonger() {
        assertFalse(givesTheLast(spreadWithin(SECOND), 14 * SECOND));
        assertTrue(givesTheLast(spreadWithin(SECOND), 16 * SECOND));
        assertFalse(givesTheLast(spreadWithin(10 * SECOND), 39 * SECOND));
        assertTrue(givesTheLast(spreadWithin(10 * SECOND), 41 * SECOND));
        assertFalse(givesTheLast(spreadWithin(100 * SECOND), 59 * SECOND));
        assertTrue(givesTheLast(spreadWithin(100 * SECOND), 61 * SECOND));
    }

    @Test
    void givesAgainWhatSomebodyTookAlong() {
        SuperSeeding copies = spreadWithin(SECOND);
        copies.left(A);
        assertTrue(givesTheLast(copies, SECOND));
        assertFalse(copies.mayGive(C, 0, 1, SECOND), "B has it");
        assertEquals(List.of(new SuperSeeding.Range(0, PIECES - 1)), copies.placedWithOthers(C));
    }
}
