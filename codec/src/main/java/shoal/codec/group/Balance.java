package shoal.codec.group;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import java.util.stream.IntStream;

/**
 * A leader's load balancing. After each batch it moves the shares towards equal computing times. A helper sits out for a while when its share
 * becomes tiny, or when the group is slower than the leader alone. {@link TensorParallelSavings} bounds what trying it costs. Decoding and prefill each need an instance, since memory and latency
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

    /** The leader is timed anew after so many windows at least, since its machine may have been busy with a download. */
    private static final int WINDOWS_BETWEEN_PROBES = 2;

    /** The group first works for this multiple of the last probes' time. They are dear where the leader reads its disk for them. */
    private static final int WORK_TO_PROBES = 100;

    /** A group may lose this part of a window before it is suspended. */
    private static final double ALLOWANCE = 1 / 8.0;

    /**
     * @param step how far one batch moves the shares, 0..1
     * @param window how many batches decide whether the group pays
     * @param warmUp how many first batches are not judged, since their code is still interpreted
     * @param probes how many batches in a row the leader may compute alone, to learn its own speed
     */
    public record Tempo(double step, int window, int warmUp, int probes) {
        public static final Tempo DECODING = new Tempo(0.15, 16, 16, 2 * ALONE_SAMPLES);
        public static final Tempo PREFILL = new Tempo(0.5, 3, 1, 2);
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

    private final RowShares deal;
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

    private final TensorParallelSavings savings;
    private long dividedNanos;
    private long untilProbesNanos;
    private boolean probing;
    private int sinceAlone;
    private int seen;
    private int probes;

    /** A batch's time together, and the time that the leader would have taken. */
    private record Judged(double nanos, double aloneNanos) {}

    /** @param forced whether helpers take part in every batch, however slow they are */
    public Balance(RowShares deal, Tempo tempo, boolean forced) {
        this.deal = deal;
        this.tempo = tempo;
        this.forced = forced;
        probes = forced ? 0 : tempo.probes();
        savings = new TensorParallelSavings(ALLOWANCE * tempo.window());
        shares = new double[deal.members()];
        resting = new boolean[deal.members()];
        restEnds = new long[deal.members()];
        nextRest = new long[deal.members()];
        for (int rank = 1; rank < deal.members(); rank++) {
            shares[rank] = deal.share(rank).planned();
            nextRest[rank] = FIRST_REST_NANOS;
        }
    }

    /** The division of the next batch. @param comparable whether {@link #alone} would be told its time */
    public Division divide(long nowNanos, boolean comparable) {
        long passed = nowNanos - dividedNanos;
        dividedNanos = nowNanos;
        if (savings.isSuspended()) {
            // Rests wait meanwhile, so that the next trial is without the weakest helper.
            Arrays.setAll(restEnds, rank -> restEnds[rank] + passed);
            return Division.alone(deal);
        }
        if (!forced && sinceAlone > WINDOWS_BETWEEN_PROBES * tempo.window() && untilProbesNanos == 0) {
            probeAgain();
        }
        if (comparable && probes > 0 && aloneCosts.size() < ALONE_SAMPLES) {
            probes--;
            probing = true;
            return Division.alone(deal);
        }
        var used = new ArrayList<Integer>();
        for (int rank = 1; rank < deal.members(); rank++) {
            if (resting[rank] && nowNanos - restEnds[rank] >= 0) {
                resting[rank] = false;
                // What the others gained without it must not count for it.
                recent.clear();
            }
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

    /**
     * The leader has computed a batch alone. That checks the extrapolation, which misleads where members share cores or memory.
     *
     * @param size its tokens; 0 if its time cannot be compared with others'
     */
    public void alone(long nanos, int size) {
        savings.repay(nanos);
        untilProbesNanos += probing ? WORK_TO_PROBES * nanos : 0;
        probing = false;
        if (size > 0) {
            keep(aloneCosts, (double) nanos / size, ALONE_SAMPLES);
            sinceAlone = 0;
        }
    }

    /** Throw-away tokens have warmed the group up, so it may be faster than it was. */
    public void warmed() {
        savings.forgive();
    }

    /** @param cold whether the members' JIT compilers may still be at work; no helper is blamed for a loss then */
    public void together(Sample sample, boolean cold, long nowNanos) {
        if (seen++ > 0) {
            equalise(sample, nowNanos);
        }
        untilProbesNanos = Math.max(0, untilProbesNanos - sample.nanos());
        double alone = aloneNanos(sample);
        boolean overdrawn = savings.isOverdrawnBy(sample.nanos(), alone);
        boolean warm = seen > tempo.warmUp();
        if (warm) {
            sinceAlone += sample.size() > 0 ? 1 : 0;
            keep(recent, new Judged(Math.max(1, sample.nanos()), alone), tempo.window());
        }
        boolean judged = warm && !cold && recent.size() == tempo.window();
        if (forced || !overdrawn && !judged) {
            return;
        } else if (!overdrawn && gain() >= 1) {
            shortenRests(sample.division());
        } else if (sinceAlone > tempo.window() && !aloneCosts.isEmpty()) {
            // The leader may have been timed at a shorter context, or while its machine was quieter.
            corrections.clear();
            recent.clear();
            probeAgain();
        } else {
            savings.lost(overdrawn);
            if (warm && !cold) {
                rest(weakest(sample.division()), nowNanos);
            }
        }
    }

    /** What the leader would have taken for a batch that the group computed. */
    private double aloneNanos(Sample sample) {
        if (sample.size() == 0 || aloneCosts.isEmpty()) {
            return sample.aloneNanos() * (corrections.isEmpty() ? 1 : median(corrections));
        }
        double alone = Math.min(sample.aloneNanos(), median(aloneCosts) * sample.size());
        keep(corrections, alone / Math.max(1, sample.aloneNanos()), ALONE_SAMPLES);
        return alone;
    }

    private void probeAgain() {
        aloneCosts.clear();
        sinceAlone = 0;
        probes = tempo.probes();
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
                RowShares.Share share = deal.share(rank);
                shares[rank] += tempo.step() * (RowShares.WHOLE * rates[rank] / all - shares[rank]);
                double least = LEAST_OF_PLANNED * share.planned();
                shares[rank] = Math.clamp(shares[rank], forced ? least : 0, share.held());
                if (shares[rank] < least) {
                    rest(rank, nowNanos);
                }
            }
        }
    }

    private void shortenRests(Division division) {
        for (int rank = 1; rank < deal.members(); rank++) {
            if (division.takesPart(rank) && keptPart(rank) > 0.75 && gain() >= CLEARLY) {
                nextRest[rank] = FIRST_REST_NANOS;
            }
        }
    }

    private int weakest(Division division) {
        return IntStream.range(1, deal.members())
                .filter(division::takesPart)
                .boxed()
                .min(Comparator.comparingDouble(this::keptPart))
                .orElseThrow();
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
        return values.stream().sorted().toList().get((values.size() - 1) / 2);
    }
}
