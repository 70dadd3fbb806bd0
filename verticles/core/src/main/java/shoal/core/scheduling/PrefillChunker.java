package shoal.core.scheduling;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;

/**
 * Chunks a prompt that has the pipeline to itself, so that the last chunk leaves the last stage soonest. Each chunk has
 * a fixed cost per stage, so there should be few. But later stages wait for the first chunk, and earlier stages idle
 * during the last, so those should be short. With equal stages, equal chunks are best. If the first stage is the
 * slowest, shrinking chunks let the others finish soon after it. If the last is the slowest, growing chunks are best.
 */
final class PrefillChunker {
    private static final int PAGE = KvPagePool.PAGE_POSITIONS;

    /** The candidate ratios of a chunk's length to the previous one's. */
    private static final double[] GROWTH = {
        0.6, 0.7, 0.75, 0.8, 0.85, 0.9, 0.95, 1, 1.05, 1.1, 1.2, 1.25, 1.35, 1.5, 1.7
    };

    /**
     * Among chunkings within this factor of the fastest, the one with the fewest chunks wins, since each chunk costs
     * all stages work.
     */
    private static final double NEARLY = 1.02;

    private PrefillChunker() {}

    /**
     * @param least the smallest chunk, which like most is a whole number of pages; the last chunk may be smaller
     * @return the tokens of each chunk, in whole pages except the last
     */
    static int[] cut(int tokens, List<LinearCostModel> stages, int least, int most) {
        double[] fixed =
                stages.stream().mapToDouble(LinearCostModel::fixedMicros).toArray();
        double[] perToken =
                stages.stream().mapToDouble(LinearCostModel::perTokenMicros).toArray();
        int fewest = Math.ceilDiv(tokens, most);
        int[] full = new int[fewest];
        Arrays.fill(full, most);
        full[fewest - 1] = tokens - (fewest - 1) * most;
        var byCount = new ArrayList<Cut>(); // This keeps the best chunking for each number of chunks.
        byCount.add(new Cut(full, micros(full, fixed, perToken)));
        for (int count = fewest; count <= Math.ceilDiv(tokens, least); count += 1 + count / 32) {
            Cut best = null;
            for (double growth : GROWTH) {
                double lastOverFirst = Math.pow(growth, count - 1);
                if (Math.max(lastOverFirst, 1 / lastOverFirst) > 2.0 * most / least) {
                    continue; // No length satisfies both limits.
                }
                int[] parts = parts(tokens, count, growth);
                if (areWithin(parts, least, most)) {
                    double micros = micros(parts, fixed, perToken);
                    if (best == null || micros < best.micros) {
                        best = new Cut(parts, micros);
                    }
                }
            }
            if (best != null) {
                byCount.add(best);
            }
        }
        double soonest = byCount.stream().mapToDouble(Cut::micros).min().orElseThrow();
        return byCount.stream()
                .filter(cut -> cut.micros <= NEARLY * soonest)
                .findFirst()
                .orElseThrow()
                .parts;
    }

    private record Cut(int[] parts, double micros) {}

    private static boolean areWithin(int[] parts, int least, int most) {
        int last = parts[parts.length - 1];
        for (int i = 0; i < parts.length - 1; i++) {
            if (parts[i] < least || parts[i] > most) {
                return false;
            }
        }
        return last > 0 && last <= most;
    }

    private static int[] parts(int tokens, int count, double growth) {
        double all = growth == 1 ? count : (1 - Math.pow(growth, count)) / (1 - growth);
        int[] parts = new int[count];
        int before = 0;
        double sum = 0;
        double length = 1;
        for (int i = 0; i < count - 1; i++) {
            sum += length;
            length *= growth;
            int end = (int) Math.round(tokens * sum / all / PAGE) * PAGE;
            parts[i] = end - before;
            before = end;
        }
        parts[count - 1] = tokens - before;
        return parts;
    }

    /**
     * Returns the time until the last stage has finished the last chunk. A stage starts a chunk once it and its
     * predecessor are ready.
     */
    static double micros(int[] parts, double[] fixed, double[] perToken) {
        double[] done = new double[fixed.length];
        for (int part : parts) {
            double here = 0;
            for (int stage = 0; stage < done.length; stage++) {
                here = Math.max(here, done[stage]) + fixed[stage] + perToken[stage] * part;
                done[stage] = here;
            }
        }
        return done[done.length - 1];
    }
}
