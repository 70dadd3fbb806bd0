package shoal.core.prefix;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.LongSupplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;

/** Chooses between copying KV pages and computing them, and which second copies are made. It counts only on the {@link KvCacheDirectory}. */
public final class KvTransferPlanner {
    /** Fewer positions are computed in about the time that asking for them takes. */
    public static final int LEAST_GAIN = 256;

    /** A shorter common beginning is written again, so that it does not keep an unrelated file alive. */
    public static final int LEAST_CONTINUED = 512;

    /** A quicker prompt is prefilled before a second pipeline has filled. */
    private static final double LEAST_SHARED_NANOS = 1.5e9;

    /** A copy may take so many times the estimate for computing. It leaves the processors to others, and deep positions cost more than measured. */
    private static final int COPY_BONUS = 2;

    /** A shorter wait is not weighed against computing, since setting a transfer up dominates its time. */
    public static final long LEAST_WAIT_NANOS = Duration.ofSeconds(10).toNanos();

    /** A slow link or a full disk gets another try after this time. */
    private static final long MEMORY_NANOS = Duration.ofMinutes(10).toNanos();

    public record Stage(int index, NodeId node, LayerRange layers) {}

    /** @param from the borrower has the positions before */
    public record Loan(NodeId lender, Stage borrower, LayerRange layers, int from) {
        /** Layers times positions. */
        public long size(int end) {
            return (long) layers.count() * (end - from);
        }
    }

    /** The stages restore all of the subject: these loans, and the rest from their own disks. */
    public record Fill(PrefixMessage.Subject subject, List<Loan> loans) {
        public int positions() {
            return subject.pages().positions();
        }
    }

    /**
     * @param queries the prompt in each form that would do, the preferred one first
     * @param held the positions that the stages have without a restore
     * @param nanosPerPosition of computing
     */
    public record Need(List<KvCacheDirectory.Query> queries, List<Stage> stages, int held, double nanosPerPosition) {}

    private record Measured(double value, long atNanos) {}

    private final KvCacheDirectory directory;
    private final LongSupplier clock;
    private final int leastKept;
    private final Map<List<NodeId>, Measured> linkNanos = new HashMap<>();
    private final Map<NodeId, Measured> declined = new HashMap<>();

    /** @param leastKept shorter prompts do not go to the disks */
    public KvTransferPlanner(KvCacheDirectory directory, LongSupplier clock, int leastKept) {
        this.directory = directory;
        this.clock = clock;
        this.leastKept = leastKept;
    }

    /** The one rule for backups, disks and loans. */
    public static boolean copyingPays(double copyNanos, double computeNanos) {
        return copyNanos <= COPY_BONUS * computeNanos;
    }

    /** The longest that a request should wait for pages, where computing them would take this time. */
    public static long patienceNanos(double computeNanos) {
        return Math.max(LEAST_WAIT_NANOS, (long) (COPY_BONUS * computeNanos));
    }

    /** Whether so many positions of a prompt are worth planning sections for. */
    public static boolean sharingMayPay(int positions, double computeNanos) {
        return positions >= LEAST_GAIN && computeNanos >= LEAST_SHARED_NANOS;
    }

    /**
     * The best restore; null if computing is better.
     *
     * @param lenders the trusted nodes that have just answered. Of any other stage only its own layers are believed
     */
    public @Nullable Fill fill(Need need, List<NodeId> lenders) {
        Fill best = null;
        for (KvCacheDirectory.Query query : need.queries()) {
            for (List<NodeId> from : List.of(List.<NodeId>of(), lenders)) {
                int had = best == null ? need.held() : best.positions();
                if (fill(query, need.stages(), from) instanceof Fill other
                        && other.positions() - had >= LEAST_GAIN
                        && loanNanos(other) <= patienceNanos((other.positions() - had) * need.nanosPerPosition())) {
                    best = other;
                }
            }
        }
        return best;
    }

    private @Nullable Fill fill(KvCacheDirectory.Query query, List<Stage> stages, List<NodeId> lenders) {
        var held = new HashMap<NodeId, List<PrefixChoice.Source<NodeId>>>();
        Function<Stage, List<PrefixChoice.Source<NodeId>>> sources =
                stage -> Stream.concat(Stream.of(stage.node()), lenders.stream())
                        .distinct()
                        .flatMap(node -> held.computeIfAbsent(node, _ -> directory.find(node, query)).stream())
                        .toList();
        int length = query.subject().pages().positions();
        // A stage with states serves only some lengths, so the stages lower it in turn until all agree.
        for (int before = 0; length != before; ) {
            before = length;
            for (Stage stage : stages) {
                length = PrefixChoice.longest(sources.apply(stage), stage.layers(), length);
            }
        }
        if (length == 0) {
            return null;
        }
        var loans = new ArrayList<Loan>();
        for (Stage stage : stages) {
            for (var share : PrefixChoice.shares(sources.apply(stage), stage.layers(), length, stage.node()::equals)) {
                if (!share.holder().equals(stage.node())) {
                    int own = directory.find(stage.node(), query).stream()
                            .map(PrefixChoice.Source::coverage)
                            .filter(each ->
                                    each.layers().contains(share.layers()) && each.positions() >= LEAST_CONTINUED)
                            .mapToInt(Coverage::positions)
                            .max()
                            .orElse(0);
                    loans.add(new Loan(
                            share.holder(), stage, share.layers(), Math.min(own, length - PageHashes.PAGE_POSITIONS)));
                }
            }
        }
        return new Fill(query.subject().upTo(length), loans);
    }

    /** A link that is not measured counts as quick. The restore is given up once its progress shows otherwise. */
    private double loanNanos(Fill fill) {
        return fill.loans().stream()
                .mapToDouble(loan -> loan.size(fill.positions()) * recent(linkNanos.get(link(loan)), 0))
                .max()
                .orElse(0);
    }

    private static List<NodeId> link(Loan loan) {
        return List.of(loan.lender(), loan.borrower().node());
    }

    /** A stage has said that its part of a restore takes so long, which is too long. */
    public void tooSlow(Fill fill, Stage stage, long nanos) {
        fill.loans().stream()
                .filter(loan -> loan.borrower().equals(stage))
                .forEach(loan -> linkNanos.put(
                        link(loan), new Measured((double) nanos / loan.size(fill.positions()), clock.getAsLong())));
    }

    private double recent(@Nullable Measured measured, double otherwise) {
        return measured != null && clock.getAsLong() - measured.atNanos < MEMORY_NANOS ? measured.value : otherwise;
    }

    /** Whether a mirror lacks enough of a prompt for another file. A spare's memory cannot wait as long as a stage's. */
    public boolean isWorthMirroring(KvCacheDirectory.Query query, LayerRange layers, NodeId mirror) {
        int positions = query.subject().pages().positions();
        int mirrored = directory.longest(mirror, query, layers);
        return PrefixChoice.isWorthKeeping(positions, mirrored, leastKept)
                || mirrored >= leastKept && positions - mirrored >= LEAST_CONTINUED;
    }

    /** The lengths, ascending, that a stage's disk serves and its mirror's does not: the longest one, and each snapshot. */
    public List<Integer> protect(KvCacheDirectory.Query query, Stage stage, NodeId mirror) {
        int mirrored = directory.longest(mirror, query, stage.layers());
        List<PrefixChoice.Source<NodeId>> own = directory.find(stage.node(), query);
        return Stream.concat(
                        own.stream()
                                .limit(1)
                                .flatMap(source -> source.coverage().snapshots().stream())
                                .filter(length -> length >= LEAST_CONTINUED),
                        Stream.of(directory.longest(stage.node(), query, stage.layers())))
                .filter(length -> length > mirrored)
                .distinct()
                .sorted()
                .toList();
    }

    /** A mirror has not taken a loan of this {@link Loan#size}. */
    public void declined(NodeId mirror, long size) {
        declined.put(mirror, new Measured((double) size, clock.getAsLong()));
    }

    /** A lender writes each loan to its disk, which should not happen in vain at every turn. */
    public boolean mayTake(NodeId mirror, long size) {
        return size < recent(declined.get(mirror), Double.MAX_VALUE);
    }
}
