package shoal.verticles.experts;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.List;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import shoal.bridge.expert.DiskExperts;
import shoal.bridge.expert.ExpertBuffer;
import shoal.bridge.expert.ExpertCache;
import shoal.bridge.expert.ExpertSource;
import shoal.bridge.model.ModelFile;
import shoal.codec.base.ByteRange;
import shoal.codec.expert.ExpertBudget;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.codec.expert.ExpertSlots;
import shoal.verticles.bus.Local;

/** The expert caches of one node, which share its limit. Blocking; safe for several threads. */
public final class NodeExperts {
    private static final Logger LOG = LoggerFactory.getLogger(NodeExperts.class);

    private final long limitBytes;
    private final long machineBytes;

    /** Replaced, never changed, since event loops read it. */
    private volatile List<PagedStage> stages = List.of();

    /** @param limitBytes as {@code compute.expertBytes} */
    public NodeExperts(long limitBytes, long machineBytes) {
        this.limitBytes = limitBytes;
        this.machineBytes = machineBytes;
    }

    /**
     * What the experts of a new stage would get; 0 if they are not paged. Parameters as in {@link ExpertBudget#automatic}.
     *
     * @throws IllegalArgumentException if the limit is less than a token needs
     */
    public synchronized long limitFor(Local.OpenStage wish, ExpertRegistry experts, long spareBytes, long fillBytes) {
        if (experts.isEmpty()) {
            return 0;
        }
        if (limitBytes == 0) {
            return ExpertBudget.automatic(experts, spareBytes, fillBytes);
        }
        // Another cut of the same layers is dropped once this one computes.
        Stream<ExpertRegistry> staying = stages.stream()
                .filter(stage -> !stage.overlaps(wish.piecesRoot(), wish.layers()))
                .map(stage -> stage.cache().registry());
        return ExpertBudget.shares(Stream.concat(staying, Stream.of(experts)).toList(), limitBytes)
                .getLast();
    }

    /** What the node's other stages would give up for a new one with this share. */
    public long yieldedBytes(Local.OpenStage wish, long shareBytes) {
        long others = stages.stream()
                .filter(stage -> !stage.overlaps(wish.piecesRoot(), wish.layers()))
                .mapToLong(stage -> stage.cache().limitBytes())
                .sum();
        return limitBytes == 0 ? 0 : Math.max(0, others + shareBytes - limitBytes);
    }

    /** Makes a stage's cache; the node's other caches shrink for it. The caller gives it back with {@link #close}. */
    public synchronized PagedStage open(Local.OpenStage wish, ModelFile file, long shareBytes) throws IOException {
        ExpertRegistry experts = ExpertRegistry.of(file.header()).within(wish.layers());
        var disk = new DiskExperts(file, DiskExperts.outgrowsPageCache(file.sizeBytes(), shareBytes, machineBytes));
        Local.Coming coming = wish.coming();
        var cache = new ExpertCache(
                experts,
                limitBytes == 0 ? shareBytes : limitBytes,
                coming == null ? disk : arriving(experts, coming, disk));
        var stage = new PagedStage(wish.piecesRoot(), wish.layers(), cache, shareBytes);
        stages = Stream.concat(stages.stream(), Stream.of(stage)).toList();
        share();
        LOG.info(
                "layers {}: {} of {} MB of experts stay in memory",
                wish.layers(),
                shareBytes / 1_000_000,
                experts.totalBytes() / 1_000_000);
        return stage;
    }

    private static ExpertSource arriving(ExpertRegistry experts, Local.Coming coming, DiskExperts disk) {
        return new ExpertSource() {
            @Override
            public void read(ExpertId id, ExpertBuffer into) throws IOException {
                try {
                    for (ByteRange range : experts.ranges(id)) {
                        coming.await(range.offset(), range.size());
                    }
                } catch (InterruptedException interrupted) {
                    Thread.currentThread().interrupt();
                    throw new InterruptedIOException("waiting for " + id + " was interrupted");
                }
                disk.read(id, into);
            }

            @Override
            public void close() {
                disk.close();
            }
        };
    }

    public void close(PagedStage stage) {
        stage.cache().close();
        synchronized (this) {
            stages = stages.stream().filter(other -> other != stage).toList();
            share();
        }
    }

    private void share() {
        if (limitBytes > 0) {
            List<ExpertRegistry> all =
                    stages.stream().map(stage -> stage.cache().registry()).toList();
            // While two cuts of the same layers are open, each keeps what its tokens need.
            long least = all.stream().mapToLong(ExpertSlots::leastBytes).sum();
            List<Long> shares = ExpertBudget.shares(all, Math.max(least, limitBytes));
            for (int i = 0; i < shares.size(); i++) {
                stages.get(i).cache().resize(shares.get(i));
            }
        }
    }

    /** As {@code compute.expertBytes}. */
    public long limitBytes() {
        return limitBytes;
    }

    public List<PagedStage> stages() {
        return stages;
    }
}
