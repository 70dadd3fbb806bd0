package shoal.bridge.kernel.host;

import java.util.Arrays;

/** Top-k selection for sparse attention. A long context has tens of thousands of scores for each token, too many to sort. */
final class BestScores {
    private BestScores() {}

    /** Writes the indices of the highest scores in rising order, from {@code at} on. Of equal scores the later one wins. */
    static void select(float[] scores, int wanted, float[] out, int at) {
        long[] heap = new long[wanted];
        Arrays.fill(heap, Long.MIN_VALUE);
        for (int i = scores.length - 1; i >= 0; i--) {
            int bits = Float.floatToIntBits(scores[i]);
            // The upper half orders as Float.compare does.
            long key = (long) (bits ^ (bits >> 31 & Integer.MAX_VALUE)) << Integer.SIZE | i;
            if (key > heap[0]) {
                replaceLeast(heap, key);
            }
        }
        for (int i = 0; i < wanted; i++) {
            out[at + i] = (int) heap[i];
        }
        Arrays.sort(out, at, at + wanted);
    }

    private static void replaceLeast(long[] heap, long key) {
        int hole = 0;
        for (int child = 1; child < heap.length; child = 2 * hole + 1) {
            if (child + 1 < heap.length && heap[child + 1] < heap[child]) {
                child++;
            }
            if (key <= heap[child]) {
                break;
            }
            heap[hole] = heap[child];
            hole = child;
        }
        heap[hole] = key;
    }
}
