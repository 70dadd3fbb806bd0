package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class PrefillChunkTunerTest {
    /** A token takes a millisecond, and each pass so many more. */
    @ParameterizedTest
    @CsvSource({"0, 256", "10, 256", "150, 1024", "5000, 4096"})
    void chunksDoubleWhileThatPays(int passMillis, int expected) {
        var growth = new PrefillChunkTuner();
        for (int chunk = 0; chunk < 10; chunk++) {
            int tokens = growth.next(1, MicroBatchBuilder.MOST_CHUNK);
            growth.took(1, tokens, 1000L * (passMillis + tokens));
        }
        assertEquals(expected, growth.next(1, MicroBatchBuilder.MOST_CHUNK));
        assertEquals(expected, growth.next(2, MicroBatchBuilder.MOST_CHUNK), "the next prompt begins there");
    }
}
