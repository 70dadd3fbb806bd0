package shoal.verticles.coordinator.placement;

import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.NodeId;

/** The round trips that were measured between pairs of machines. One event loop. */
final class RoundTripTimeCache {
    static final long FRESH_NANOS = TimeUnit.MINUTES.toNanos(5);

    private record Measured(long nanos, long atNanos) {}

    private final Map<Set<NodeId>, Measured> pairs = new HashMap<>();

    void learn(NodeId from, NodeId to, long nanos, long nowNanos) {
        if (!from.equals(to)) {
            pairs.put(Set.of(from, to), new Measured(nanos, nowNanos));
        }
    }

    boolean knows(NodeId a, NodeId b) {
        return a.equals(b) || pairs.containsKey(Set.of(a, b));
    }

    boolean isFresh(NodeId a, NodeId b, long nowNanos) {
        return a.equals(b) || isFresh(pairs.get(Set.of(a, b)), nowNanos);
    }

    private static boolean isFresh(@Nullable Measured measured, long nowNanos) {
        return measured != null && nowNanos - measured.atNanos() < FRESH_NANOS;
    }

    /** Forgets the stale pairs with any other machine. Should that come back, they would be measured again anyway. */
    void retain(Set<NodeId> present, long nowNanos) {
        pairs.entrySet().removeIf(pair -> !present.containsAll(pair.getKey()) && !isFresh(pair.getValue(), nowNanos));
    }

    /** A copy, in nanoseconds. */
    Map<Set<NodeId>, Long> all() {
        return pairs.entrySet().stream()
                .collect(Collectors.toUnmodifiableMap(
                        Map.Entry::getKey, pair -> pair.getValue().nanos()));
    }
}
