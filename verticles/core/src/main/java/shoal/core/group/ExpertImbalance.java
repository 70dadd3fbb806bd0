package shoal.core.group;

import java.util.Arrays;
import java.util.stream.IntStream;

/** Estimates the load imbalance of a mixture: a token's experts fall unevenly on a group's members, and all wait for the slowest. */
final class ExpertImbalance {
    /** So many experts of a token fall nearly evenly, and counting their ways would take long. */
    private static final int MOST_COUNTED = 16;

    private ExpertImbalance() {}

    /**
     * The expected longest time, if each choice of experts is as likely as any other (a multivariate hypergeometric distribution).
     *
     * @param owned each member's experts
     * @param each each member's time for one expert
     */
    static double longest(int[] owned, double[] each, int used) {
        if (used > MOST_COUNTED) {
            double part = (double) used / Arrays.stream(owned).sum();
            return IntStream.range(0, owned.length)
                    .mapToDouble(member -> part * owned[member] * each[member])
                    .max()
                    .orElse(0);
        }
        double[] times = Arrays.stream(each)
                .flatMap(one -> IntStream.rangeClosed(1, used).mapToDouble(count -> count * one))
                .sorted()
                .distinct()
                .toArray();
        double all = choices(owned, each, used, Double.POSITIVE_INFINITY);
        double sum = 0;
        double sooner = 0;
        for (int i = 0; i < times.length && sooner < all; i++) {
            double within = choices(owned, each, used, times[i]);
            sum += times[i] * (within - sooner);
            sooner = within;
        }
        return sum / all;
    }

    /** How many choices of a token's experts let every member finish within a time. */
    private static double choices(int[] owned, double[] each, int used, double within) {
        var ways = new double[used + 1];
        ways[0] = 1;
        for (int member = 0; member < owned.length; member++) {
            for (int total = used; total > 0; total--) {
                double binomial = 1;
                for (int own = 1; own <= Math.min(total, owned[member]) && own * each[member] <= within; own++) {
                    binomial *= (owned[member] - own + 1.0) / own;
                    ways[total] += binomial * ways[total - own];
                }
            }
        }
        return ways[used];
    }
}
