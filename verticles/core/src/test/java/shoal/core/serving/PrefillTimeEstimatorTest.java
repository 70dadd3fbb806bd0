package shoal.core.serving;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import shoal.codec.base.Epoch;

class PrefillTimeEstimatorTest extends PlainSurroundings {
    private final PrefillTimeEstimator pace = new PrefillTimeEstimator();

    /** A token takes 10 ms at first, and 1 ms more for each thousand before it. */
    private static long nanosUntil(long position) {
        return 10_000_000 * position + 500 * position * position;
    }

    @Test
    void theTimeLeftAllowsForDearerTokensAndBeginsAnewWithOtherReaders() {
        Pipeline readers = pipeline(Epoch.FIRST, IntStream.of(0));
        IntStream.of(0, 1000, 1010, 2000, 3000, 4000, 5000).forEach(position -> {
            pace.reached(position, readers, nanosUntil(position));
            assertEquals(position >= 2000, pace.secondsUntil(20_000).isPresent());
        });
        assertEquals(
                (nanosUntil(20_000) - nanosUntil(5000)) / 1e9,
                pace.secondsUntil(20_000).orElseThrow(),
                1);
        pace.reached(6000, pipeline(Epoch.FIRST, IntStream.of(1)), nanosUntil(6000));
        assertTrue(pace.secondsUntil(20_000).isEmpty());
    }
}
