package shoal.testkit.cluster;

import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.codec.base.ByteSize;
import shoal.codec.base.Hash256;
import shoal.codec.base.LayerRange;
import shoal.codec.wire.Slice;
import shoal.core.prefix.PageHashes;
import shoal.core.prefix.PrefixMessage;

/** Counts what a run's KV caches have cost, and checks that files hold what their hashes say. */
final class KvCounts {
    private static final int PAGE = PageHashes.PAGE_POSITIONS;

    /** What a run may reach. */
    enum Event {
        WRITTEN,
        DECLINED,
        LENT,
        MIRRORED_FROM_BACKUP,
        BACKUP_CONTINUES_DISK,
        PREFILLED_TOGETHER
    }

    /** Of backups and loans. */
    long copiedBytes;

    /** Between stages and sections. */
    long sectionBytes;

    /** Those of them that went to the sections. */
    long seedBytes;

    private final Cluster cluster;

    /** For the last entry of each page, the layers that have computed it, with repetitions. */
    private final Map<Long, Integer> computed = new HashMap<>();

    /** The last entry that each page of a known prompt has with the usual bits. */
    private final Map<Hash256, Long> exact = new HashMap<>();

    KvCounts(Cluster cluster) {
        this.cluster = cluster;
    }

    void computed(StageModel stage, LayerRange layers, Slice slice) {
        for (int end = (slice.firstPosition() / PAGE + 1) * PAGE; end <= slice.end(); end += PAGE) {
            computed.merge(stage.entries(slice.session(), end - 1, end).getFirst(), layers.count(), Integer::sum);
        }
    }

    /** A position that only some layers have computed again counts in part. */
    long recomputedPositions() {
        int layers = cluster.sizes.layers();
        return computed.values().stream()
                        .mapToLong(count -> Math.max(0, count - layers))
                        .sum()
                * PAGE
                / layers;
    }

    void asked(List<Integer> prompt) {
        var entries = new ArrayList<Long>();
        prompt.forEach(token -> HashModel.append(new LayerRange(0, 0), entries, token, 0));
        List<Hash256> pages = PageHashes.of(
                        prompt.stream().mapToInt(Integer::intValue).toArray(), prompt.size())
                .hashes();
        for (int page = 0; page < pages.size(); page++) {
            exact.put(pages.get(page), entries.get((page + 1) * PAGE - 1));
        }
    }

    void written(PrefixMessage.Subject subject, String cache, List<Long> entries) {
        Violation.unless(
                !subject.kind(cache).arithmetic().text().equals(Scenario.Host.USUAL_ORDER)
                        || exact.getOrDefault(subject.pages().hashes().getLast(), entries.getLast())
                                .equals(entries.getLast())
                        || cluster.hasLiar(),
                "an inexact prefix is kept as exact");
    }

    /** Lets the copies that are under way end, so that all their bytes are counted. */
    void settle() {
        for (long before = -1; before != copiedBytes; ) {
            before = copiedBytes;
            cluster.simulation.runFor(Duration.ofSeconds(45));
        }
    }

    @Override
    public String toString() {
        return recomputedPositions() + " positions were computed again, and "
                + ByteSize.text(copiedBytes + sectionBytes) + " of KV pages were sent";
    }
}
