package shoal.codec.group;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;

/**
 * A leader's load balancing. After each batch it moves the shares towards equal computing times. A helper sits out for a while when its share
 * becomes tiny, or when the group is slower than the leader alone. Decoding and prefill each need an instance, since memory and latency
 * bound the first, and arithmetic and bandwidth the second.
 */
public final class Balance {
    /** A helper sits out below this part of its planned share, because its KV heads alone then hold up the others. */
    private static final double LEAST_OF_PLANNED = 0.2;

    private static final long FIRST_REST_NANOS = Duration.ofSeconds(10).toNanos();
    private static final long LONGEST_REST_NANOS = Duration.ofMinutes(5).toNanos();

    /** The group counts as clearly faster from this ratio on. */
    private static final double CLEARLY = 1.1;

    /** Single times are noisy, so the median of this many stands for the leader alone. */
    private static final int ALONE_SAMPLES = 3;

    /**
     * @param step how far one batch moves the shares, 0..1
     * @param window how many batches decide whether the group pays
     * @param warmUp how many first batches are not judged, since their code is still interpreted
     * @param probes how many first batches the leader may compute alone, to learn its own speed
     */
    public record Tempo(double step, int window, int warmUp, int probes) {
        public static final Tempo DECODING = new Tempo(0.15, 16, 16, 2 * ALONE_SAMPLES);
        public static final Tempo PREFILL = new Tempo(0.5, 3, 1, 0);
    }

    /**
     * What a batch took.
     *
     * @param memberNanos by rank, the time that each member computed its own rows
     * @param nanos the whole batch
     * @param aloneNanos the leader's own time, extrapolated to all rows
     * @param size what {@link #alone} was told for batches like this; 0 if there are none
     */
    public record Sample(Division division, List<Long> memberNanos, long nanos, long aloneNanos, int size) {}

    private final Deal deal;
    private final Tempo tempo;
    private final boolean forced;
    private final double[] shares;
    private final boolean[] resting;
    private final long[] restEnds;
    private final long[] nextRest;
    private final Deque<Judged> recent = new ArrayDeque<>();

    /** The leader's own time for each token, as it was last measured. */
    private final Deque<Double> aloneCosts = new ArrayDeque<>();

    /** The leader's measured time over the extrapolated one. It carries over to batches of other sizes, such as drafts. */
    private final Deque<Double> corrections = new ArrayDeque<>();

    private int sinceAlone;
    private int seen;
    private int probes;

    /** A batch's time together, and the time that the leader would have taken. */
    private record Judged(double nanos, double aloneNanos) {}

    /** @param forced whether helpers take part in every batch, however slow they are */
    public Balance(Deal deal, Tempo tempo, boolean forced) {
        this.deal = deal;
        this.tempo = tempo;
        this.forced = forced;
        probes = forced ? 0 : tempo.probes();
        shares = new double[deal.members()];
        resting = new boolean[deal.members()];
        restEnds = new long[deal.members()];
        nextRest = new long[deal.members()];
        for (int rank = 1; rank < deal.members(); rank++) {
            shares[rank] = deal.share(rank).planned();
            nextRest[rank] = FIRST_REST_NANOS;
        }
    }

    /** The division of the next batch. */
    public Division divide(long nowNanos) {
        return divide(nowNanos, true);
    }

    /** The same. @param comparable whether {@link #alone} would be told its time */
    public Division divide(long nowNanos, boolean comparable) {
        if (comparable && probes > 0 && aloneCosts.size() < ALONE_SAMPLES) {
            probes--;
            return Division.alone(deal);
        }
        var used = new ArrayList<Integer>();
        for (int rank = 1; rank < deal.members(); rank++) {
            resting[rank] &= nowNanos - restEnds[rank] < 0;
            used.add(resting[rank] ? 0 : Math.max(1, (int) Math.round(shares[rank])));
        }
        return new Division(deal, used);
    }

    /**
     * How many times faster than the leader alone the recent batches were; 0 if there were none. The worst one is left out as a hiccup. A median
     * would also hide the stalls of a link that loses packets.
     */
    public double gain() {
        List<Judged> counted = recent.stream()
                .sorted(Comparator.comparingDouble(each -> each.aloneNanos() / each.nanos()))
                .skip(recent.size() > 1 ? 1 : 0)
                .toList();
        return counted.isEmpty()
                ? 0
                : counted.stream().mapToDouble(Judged::aloneNanos).sum()
                        / counted.stream().mapToDouble(Judged::nanos).sum();
    }

    /** The leader has computed a batch alone. That checks the extrapolation, which misleads where members share cores or memory. */
    public void alone(long nanos, int size) {
        keep(aloneCosts, (double) nanos / size, ALONE_SAMPLES);
        sinceAlone = 0;
    }

    /** @param cold whether the members' JIT compilers may still be at work; the group is not judged then */
    public void together(Sample sample, boolean cold, long nowNanos) {
        if (seen++ > 0) {
            equalise(sample, nowNanos);
        }
        if (seen <= tempo.warmUp()) {
            return;
        }
        sinceAlone += sample.size() > 0 ? 1 : 0;
        double alone = sample.aloneNanos();
        if (sample.size() > 0 && !aloneCosts.isEmpty()) {
            alone = Math.min(alone, median(aloneCosts) * sample.size());
            keep(corrections, alone / Math.max(1, sample.aloneNanos()), ALONE_SAMPLES);
        } else if (corrections.size() == ALONE_SAMPLES) {
            alone *= median(corrections);
        }
        keep(recent, new Judged(Math.max(1, sample.nanos()), alone), tempo.window());
        if (recent.size() == tempo.window() && !forced && !cold) {
            judge(sample.division(), nowNanos);
        }
    }

    private void equalise(Sample sample, long nowNanos) {
        Division division = sample.division();
        double[] rates = new double[deal.members()];
        double all = 0;
        for (int rank = 0; rank < rates.length; rank++) {
            rates[rank] =
                    division.share(rank) / Math.max(1.0, sample.memberNanos().get(rank));
            all += rates[rank];
        }
        for (int rank = 1; rank < rates.length; rank++) {
            if (division.takesPart(rank)) {
                Deal.Share share = deal.share(rank);
                shares[rank] += tempo.step() * (Deal.WHOLE * rates[rank] / all - shares[rank]);
                double least = LEAST_OF_PLANNED * share.planned();
                shares[rank] = Math.clamp(shares[rank], forced ? least : 0, share.held());
                if (shares[rank] < least) {
                    rest(rank, nowNanos);
                }
            }
        }
    }

    private void judge(Division division, long nowNanos) {
        double gain = gain();
        int weakest = 0;
        for (int rank = 1; rank < deal.members(); rank++) {
            if (division.takesPart(rank)) {
                weakest = weakest == 0 || keptPart(rank) < keptPart(weakest) ? rank : weakest;
                nextRest[rank] = gain >= CLEARLY && keptPart(rank) > 0.75 ? FIRST_REST_NANOS : nextRest[rank];
            }
        }
        if (gain < 1 && sinceAlone > tempo.window() && !aloneCosts.isEmpty()) {
            // The leader may have been timed at a shorter context, or while its machine was quieter.
            aloneCosts.clear();
            corrections.clear();
            recent.clear();
            probes = 2 * ALONE_SAMPLES;
        } else if (gain < 1) {
            rest(weakest, nowNanos);
        }
    }

    private double keptPart(int rank) {
        return shares[rank] / deal.share(rank).planned();
    }

    private void rest(int rank, long nowNanos) {
        resting[rank] = true;
        restEnds[rank] = nowNanos + nextRest[rank];
        nextRest[rank] = Math.min(LONGEST_REST_NANOS, 2 * nextRest[rank]);
        shares[rank] = deal.share(rank).planned();
        recent.clear();
    }

    private static <T> void keep(Deque<T> last, T value, int most) {
        last.addLast(value);
        if (last.size() > most) {
            last.removeFirst();
        }
    }

    private static double median(Deque<Double> values) {
        return values.stream().sorted().toList().get(values.size() / 2);
    }
}
