package shoal.core.placement;

import java.time.Duration;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteSize;
import shoal.codec.base.NodeId;
import shoal.codec.base.TimeLeft;
import shoal.codec.command.Command;

/** The progress of the layer loads that a new route waits for. Nothing that waits for them gives up while they advance. */
final class StageLoadProgress {
    /** A node tells nothing while it checks or opens layers that it has. That may take as long as on a disk of this speed. */
    private static final double SLOWEST_DISK_BYTES_PER_NANO = 0.01;

    /** A report names only its shard's number. So soon after a load's start, it may be of a load that the node has given up. */
    private static final long STRAY_NANOS = Duration.ofSeconds(5).toNanos();

    private final Map<Long, Load> loads = new LinkedHashMap<>();

    private static final class Load {
        final Holding holding;
        final int shard;
        final long bytes;
        final long begunNanos;
        long toldNanos;
        long opensUntilNanos;
        Command.@Nullable ShardProgress told;

        Load(Holding holding, int shard, long bytes, long begunNanos) {
            this.holding = holding;
            this.shard = shard;
            this.bytes = bytes;
            this.begunNanos = begunNanos;
        }

        boolean fetches() {
            return told != null && told.verifiedBytes() < told.size();
        }

        void opens(long nowNanos) {
            opensUntilNanos = nowNanos + (long) (bytes / SLOWEST_DISK_BYTES_PER_NANO);
        }

        /** Longer than any estimate while there is none. */
        long secondsLeft() {
            return told == null || !fetches() ? -1 : Objects.requireNonNullElse(told.secondsLeft(), Integer.MAX_VALUE);
        }
    }

    void begun(long ticket, Holding holding, int shard, long bytes, long nowNanos) {
        var load = new Load(holding, shard, bytes, nowNanos);
        load.opens(nowNanos);
        loads.put(ticket, load);
    }

    void ended(long ticket) {
        loads.remove(ticket);
    }

    /** A fetch goes on reporting, so early reports that nothing has followed were another load's. */
    void forgetStrayReports(long nowNanos) {
        loads.values().stream()
                .filter(load ->
                        load.toldNanos < load.begunNanos + STRAY_NANOS && nowNanos >= load.toldNanos + STRAY_NANOS)
                .forEach(load -> load.told = null);
    }

    /** Returns whether one of the awaited loads has advanced. */
    boolean heard(NodeId node, Command.ShardProgress progress, Set<Long> awaited, long nowNanos) {
        boolean advanced = false;
        for (Load load : among(awaited).toList()) {
            if (load.holding.node().equals(node) && load.shard == progress.shardId()) {
                advanced |= load.told == null || load.told.verifiedBytes() != progress.verifiedBytes();
                load.told = progress;
                load.toldNanos = nowNanos;
                load.opens(nowNanos);
            }
        }
        return advanced;
    }

    /** Whether one of the awaited loads has its bytes, as far as is known, and may still be reading them. */
    boolean mayBeOpening(Set<Long> awaited, long nowNanos) {
        return among(awaited).anyMatch(load -> !load.fetches() && nowNanos < load.opensUntilNanos);
    }

    /** Tells of the awaited load that will take longest, as a sentence without a full stop; empty if there is none. */
    String describe(Set<Long> awaited) {
        return among(awaited)
                .max(Comparator.comparingLong(Load::secondsLeft))
                .map(StageLoadProgress::describe)
                .orElse("");
    }

    private static String describe(Load load) {
        String node = "node " + load.holding.node().toShortHex();
        Command.ShardProgress told = load.told;
        if (told == null || !load.fetches()) {
            return node + " opens layers " + load.holding.layers();
        }
        return node + " fetches layers " + load.holding.layers()
                + (told.secondsLeft() instanceof Integer seconds ? ", " + TimeLeft.text(seconds) : "")
                + " (" + 100 * told.verifiedBytes() / told.size() + " % of " + ByteSize.text(told.size()) + ")";
    }

    private Stream<Load> among(Set<Long> tickets) {
        return loads.entrySet().stream()
                .filter(each -> tickets.contains(each.getKey()))
                .map(Map.Entry::getValue);
    }
}
