package shoal.bridge.kernel.host;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadMXBean;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Phaser;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicIntegerArray;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import shoal.bridge.cpu.Throttle;

@Timeout(60)
@Tag("kernels")
class ComputePoolTest {
    @Test
    void eachPlaceIsInOneRangeAndNoneButTheLastIsSmall() {
        long seed = Long.getLong("shoal.seed", 20_266);
        Random random = new Random(seed);
        for (int threads = 1; threads <= 4; threads++) {
            try (var pool = new ComputePool(threads)) {
                for (int round = 0; round < 2_000; round++) {
                    int size = random.nextInt(1, 500);
                    int pieces = random.nextInt(1, 40);
                    var met = new AtomicIntegerArray(size);
                    pool.ranges(size, pieces, (from, to) -> {
                        assertTrue(to == size || to - from >= size / pieces, from + ".." + to + " of " + size);
                        for (int i = from; i < to; i++) {
                            met.incrementAndGet(i);
                        }
                    });
                    for (int i = 0; i < size; i++) {
                        assertEquals(1, met.get(i), "place " + i + " of " + size + ", seed " + seed);
                    }
                }
            }
        }
    }

    @Test
    void aThrottleLeavesWorkersOutUntilItIsLifted() {
        try (var pool = new ComputePool(3)) {
            for (double cores : new double[] {2.5, 0.9}) {
                Throttle.limit(cores);
                Set<Thread> threads = ConcurrentHashMap.newKeySet();
                for (int round = 0; round < 200; round++) {
                    pool.run(20, _ -> {
                        threads.add(Thread.currentThread());
                        Thread.yield();
                    });
                }
                assertTrue(threads.size() <= Math.max(1, cores), threads::toString);
            }
            Throttle.limit(Double.POSITIVE_INFINITY);
            var all = new Phaser(3);
            pool.run(3, _ -> all.arriveAndAwaitAdvance());
        } finally {
            Throttle.limit(Double.POSITIVE_INFINITY);
        }
    }

    @Test
    void threadsThatShareALimitRestForTheirPartOfIt() {
        ThreadMXBean clocks = ManagementFactory.getThreadMXBean();
        try {
            Throttle.limit(2);
            long begun = System.nanoTime();
            Throttle.restAmong(8);
            for (long until = clocks.getCurrentThreadCpuTime() + 20_000_000;
                    clocks.getCurrentThreadCpuTime() < until; ) {
                Thread.onSpinWait();
            }
            Throttle.restAmong(8);
            assertTrue(System.nanoTime() - begun >= 80_000_000, "each of eight threads has a quarter of a core");
        } finally {
            Throttle.limit(Double.POSITIVE_INFINITY);
        }
    }

    /** The products of a layer of Qwen3 8B in decoding, and its gate. Two threads keep their fine cut. */
    @ParameterizedTest
    @CsvSource({"2, 41, 41", "16, 250, 330", "64, 500, 660"})
    void manyThreadsGetNoPiecesThatCostMoreToClaimThanToCompute(int threads, int least, int most) {
        int pieces = 0;
        try (var pool = new ComputePool(threads)) {
            for (int[] job :
                    new int[][] {{6_144, 4_096}, {4_096, 4_096}, {24_576, 4_096}, {12_288, 8}, {4_096, 12_288}}) {
                var count = new AtomicInteger();
                pool.ranges(job[0], pool.pieces((long) job[0] * job[1]), (_, _) -> count.incrementAndGet());
                pieces += count.get();
            }
        }
        assertTrue(pieces >= least && pieces <= most, pieces + " pieces");
    }

    @Test
    void runCallsEachNumberOnce() {
        try (var pool = new ComputePool(3)) {
            var met = new AtomicIntegerArray(1_000);
            pool.run(1_000, met::incrementAndGet);
            for (int i = 0; i < 1_000; i++) {
                assertEquals(1, met.get(i));
            }
        }
    }

    @Test
    void aFailureReachesTheCallerAndThePoolGoesOn() {
        try (var pool = new ComputePool(2)) {
            var failure = assertThrows(
                    IllegalStateException.class,
                    () -> pool.run(10, i -> {
                        if (i == 7) {
                            throw new IllegalStateException("seven");
                        }
                    }));
            assertEquals("seven", failure.getMessage());
            var met = new AtomicIntegerArray(10);
            pool.run(10, met::incrementAndGet);
            assertEquals(1, met.get(9));
        }
    }
}
