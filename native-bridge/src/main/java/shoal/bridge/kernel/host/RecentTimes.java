package shoal.bridge.kernel.host;

import java.util.Arrays;

/** Keeps the last durations of something. This class is thread-safe. */
final class RecentTimes {
    private final long[] nanos;
    private long count;

    RecentTimes(int most) {
        nanos = new long[most];
    }

    synchronized void add(long took) {
        nanos[(int) (count++ % nanos.length)] = took;
    }

    /** Is 0 if there are none. */
    long median() {
        long[] sorted;
        synchronized (this) {
            sorted = Arrays.copyOf(nanos, (int) Math.min(count, nanos.length));
        }
        Arrays.sort(sorted);
        return sorted.length == 0 ? 0 : sorted[sorted.length / 2];
    }
}
