package shoal.testkit.lab;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;

import java.time.Duration;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class LaneTest {
    private static final long MILLISECOND = 1_000_000;

    private static long[] arrivals(Conditions link, int packets, long apartNanos) {
        var lane = new Lane(1);
        return LongStream.range(0, packets)
                .flatMap(i -> lane.arrival(link, 1000, i * apartNanos).stream())
                .toArray();
    }

    @Test
    void aBurstLeavesAtTheRateAndOverflowsTheQueue() {
        assertArrayEquals(
                new long[] {6 * MILLISECOND, 7 * MILLISECOND, 8 * MILLISECOND},
                arrivals(Conditions.of(0, 5).withRate(8_000_000, Duration.ofMillis(2)), 10, 0));
    }

    @Test
    void lossTakesItsShare() {
        assertEquals(9000, arrivals(Conditions.of(0.1, 0), 10_000, 1).length, 150);
        assertEquals(0, arrivals(Conditions.CUT, 100, 1).length);
    }

    @Test
    void jitterStaysWithinItsBoundAndKeepsTheOrder() {
        long[] all = arrivals(Conditions.of(0, 5).withJitter(Duration.ofMillis(20)), 600, 10 * MILLISECOND);
        var delays = IntStream.range(0, all.length)
                .mapToLong(i -> all[i] / MILLISECOND - 10L * i)
                .summaryStatistics();
        assertEquals(List.of(5L, 24L), List.of(delays.getMin(), delays.getMax()));
        assertArrayEquals(LongStream.of(all).sorted().toArray(), all);
    }

    @Test
    void wifiStallsNowAndThen() {
        long[] all = arrivals(Conditions.WIFI, 2000, 10 * MILLISECOND);
        assertEquals(
                2,
                IntStream.range(1, all.length)
                        .filter(i -> all[i] - all[i - 1] > 290 * MILLISECOND)
                        .count());
    }
}
