package shoal.core.scheduling;

import static org.junit.jupiter.api.Assertions.assertArrayEquals;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

@Tag("parsers")
class PrefillChunkerTest {
    private static final int LEAST = 16;
    private static final int MOST = 256;

    /** All ways to cut a short prompt at whole pages, each played through. */
    @Test
    void isNearlyAsSoonAsTheBestOfAllCuts() {
        long seed = Long.getLong("shoal.seed", 20_265);
        var random = new Random(seed);
        double sum = 0;
        for (int round = 0; round < 200; round++) {
            int tokens = 17 + random.nextInt(12 * LEAST - 17);
            var stages = new ArrayList<LinearCostModel>();
            for (int stage = 2 + random.nextInt(3); stage > 0; stage--) {
                stages.add(stage(random.nextInt(2_000), 100 + random.nextInt(400)));
            }
            int pages = Math.ceilDiv(tokens, LEAST);
            double best = Double.MAX_VALUE;
            for (int cuts = 0; cuts < 1 << pages - 1; cuts++) {
                best = Math.min(best, micros(atPages(tokens, cuts), stages));
            }
            int[] parts = PrefillChunker.cut(tokens, stages, LEAST, MOST);
            assertEquals(tokens, Arrays.stream(parts).sum());
            double worse = micros(parts, stages) / best;
            assertTrue(worse < 1.12, () -> "seed " + seed + ": " + Arrays.toString(parts) + " takes " + worse);
            sum += worse;
        }
        double mean = sum / 200;
        assertTrue(mean < 1.01, () -> "seed " + seed + ": " + mean);
    }

    @Test
    void likeStagesGetLikePartsAndASlowFirstOneEverShorterParts() {
        assertArrayEquals(
                new int[] {64, 64, 64, 64},
                PrefillChunker.cut(256, List.of(stage(1_500, 100), stage(1_500, 100)), LEAST, MOST));
        int[] shorter = PrefillChunker.cut(512, List.of(stage(600, 120), stage(600, 90)), LEAST, MOST);
        int[] longer = PrefillChunker.cut(512, List.of(stage(600, 90), stage(600, 120)), LEAST, MOST);
        assertTrue(shorter[0] > 2 * shorter[shorter.length - 1], () -> Arrays.toString(shorter));
        assertTrue(2 * longer[0] < longer[longer.length - 1], () -> Arrays.toString(longer));
    }

    @Test
    void partsOfAnyPromptAreWithinBounds() {
        List<LinearCostModel> stages = List.of(stage(700, 100), stage(700, 300), stage(900, 100));
        for (int tokens = 1; tokens < 40_000; tokens += 1 + tokens / 7) {
            int[] parts = PrefillChunker.cut(tokens, stages, LEAST, MOST);
            assertEquals(tokens, Arrays.stream(parts).sum());
            for (int i = 0; i < parts.length; i++) {
                boolean isLast = i == parts.length - 1;
                assertTrue(parts[i] > 0 && parts[i] <= MOST, Arrays.toString(parts));
                assertTrue(isLast || parts[i] >= LEAST && parts[i] % LEAST == 0, Arrays.toString(parts));
            }
        }
    }

    /** The bits tell behind which pages to cut. */
    private static int[] atPages(int tokens, int cuts) {
        var ends = new ArrayList<Integer>(List.of(0));
        IntStream.range(0, Math.ceilDiv(tokens, LEAST) - 1)
                .filter(page -> (cuts >> page & 1) == 1)
                .forEach(page -> ends.add((page + 1) * LEAST));
        ends.add(tokens);
        return IntStream.range(1, ends.size())
                .map(i -> ends.get(i) - ends.get(i - 1))
                .toArray();
    }

    /** Each stage, part after part: it begins when it and the stage before it are ready. */
    private static double micros(int[] parts, List<LinearCostModel> stages) {
        double[] before = new double[parts.length];
        for (LinearCostModel stage : stages) {
            double free = 0;
            for (int i = 0; i < parts.length; i++) {
                free = Math.max(free, before[i]) + stage.micros(parts[i]);
                before[i] = free;
            }
        }
        return before[parts.length - 1];
    }

    private static LinearCostModel stage(int fixed, int perToken) {
        var line = new LinearCostModel();
        for (int tokens = 1; tokens <= 64; tokens++) {
            line.learn(tokens, fixed + (long) perToken * tokens);
        }
        return line;
    }
}
