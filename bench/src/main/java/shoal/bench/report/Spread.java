package shoal.bench.report;

import java.util.List;

/**
 * The median of some samples, and the bounds of their middle half. All three are NaN without samples.
 *
 * @param samples how many were numbers
 */
public record Spread(double lowerQuartile, double median, double upperQuartile, int samples) {
    /** Leaves out what is not a number, and interpolates between neighbours, as R's {@code quantile} does by default. */
    public static Spread of(List<Double> values) {
        double[] sorted = values.stream()
                .mapToDouble(Double::doubleValue)
                .filter(Double::isFinite)
                .sorted()
                .toArray();
        return new Spread(quantile(sorted, 0.25), quantile(sorted, 0.5), quantile(sorted, 0.75), sorted.length);
    }

    private static double quantile(double[] sorted, double share) {
        if (sorted.length == 0) {
            return Double.NaN;
        }
        double place = share * (sorted.length - 1);
        double below = sorted[(int) place];
        return below + (place - (int) place) * (sorted[(int) Math.ceil(place)] - below);
    }
}
