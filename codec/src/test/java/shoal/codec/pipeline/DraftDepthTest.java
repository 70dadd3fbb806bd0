package shoal.codec.pipeline;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import org.junit.jupiter.api.Test;

/** Programs of earlier versions may use this class. */
@SuppressWarnings("deprecation")
final class DraftDepthTest {
    /** The depth that it settles on, where a plain step takes 10 ms. */
    private static int settled(boolean areRight, long millisOfAGuess) {
        var depth = new DraftDepth();
        for (int step = 0; step < 200; step++) {
            int asked = step % 4;
            depth.learn(asked, areRight ? asked : 0, (10 + asked * millisOfAGuess) * 1_000_000);
        }
        return depth.depth();
    }

    @Test
    void itGuessesOnlyWhereGuessesAreRightAndCheap() {
        assertTrue(settled(true, 1) >= 3);
        assertEquals(0, settled(false, 1));
        assertEquals(0, settled(true, 30));
    }
}
