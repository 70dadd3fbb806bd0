package shoal.core.placement;

import java.util.Arrays;

/**
 * Estimates how many requests usually run at once: the median of the last samples at which any ran, 1 at first. A burst moves no layers, and
 * neither does an idle night.
 */
final class ConcurrencyEstimator {
    private final int[] samples = {1, 1, 1, 1, 1, 1, 1};
    private int next;

    void sample(int running) {
        if (running > 0) {
            samples[next] = running;
            next = (next + 1) % samples.length;
        }
    }

    int sequences() {
        return Arrays.stream(samples).sorted().toArray()[samples.length / 2];
    }
}
