package shoal.testkit.dht;

import java.util.List;
import java.util.function.ToDoubleFunction;

/** What a number of lookups for provider records came to. */
public record Survey(List<Sample> samples) {
    /**
     * @param hops the length of the chain of referrals to the closest node that answered; 1 for a contact of the
     *     requester's own table
     * @param secondsToRecord until the record came; infinite if it did not
     */
    public record Sample(int hops, int questions, double secondsToRecord, double secondsToEnd) {}

    public double foundShare() {
        return samples.stream()
                        .filter(sample -> Double.isFinite(sample.secondsToRecord()))
                        .count()
                / (double) samples.size();
    }

    public double median(ToDoubleFunction<Sample> figure) {
        return samples.stream().mapToDouble(figure).sorted().toArray()[samples.size() / 2];
    }
}
