package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertEquals;

import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class BackoffTest {
    /** Java shifts a long by the count's last six bits, so 64 failures would begin anew. */
    @ParameterizedTest
    @CsvSource({"-2, 3", "0, 3", "1, 6", "5, 96", "6, 100", "61, 100", "62, 100", "64, 100", "2147483647, 100"})
    void thePauseDoublesUpToTheLongest(int earlierFailures, long nanos) {
        assertEquals(nanos, new Backoff(3, 100).nanos(earlierFailures));
    }
}
