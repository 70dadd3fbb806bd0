package shoal.codec.base;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class ThrottleTest {
    @Test
    void eachKeyGetsItsBurstAndThenItsRate() {
        var throttle = new Throttle<String>(10, 5);
        assertEquals(
                5, LongStream.range(0, 100).filter(_ -> throttle.allows("a", 0)).count());
        assertEquals(
                5, LongStream.range(0, 100).filter(_ -> throttle.allows("b", 0)).count());
        assertEquals(
                30,
                LongStream.rangeClosed(1, 3000)
                        .filter(millis -> throttle.allows("a", millis * 1_000_000))
                        .count());
    }
}
