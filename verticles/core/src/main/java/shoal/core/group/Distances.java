package shoal.core.group;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import shoal.codec.base.NodeId;
import shoal.codec.group.GroupMessage;

/** The ways between nodes as {@link GroupMessage.Survey}s found them. Other traffic only ever adds to a way, so the best recent one counts. */
public final class Distances {
    static final int SAMPLES = 3;
    static final long FRESH_NANOS = Duration.ofMinutes(1).toNanos();
    private static final long FAILED = Long.MAX_VALUE;

    private final Map<Way, Surveyed> surveyed = new HashMap<>();

    /** A member dials those of higher rank, and a firewall may allow only one direction. */
    public record Way(NodeId from, NodeId to) {
        Set<NodeId> ends() {
            return Set.of(from, to);
        }
    }

    private static final class Surveyed {
        final Deque<Long> roundTrips = new ArrayDeque<>();
        long lastNanos;
        String trouble = "";
        double bitsPerSecond = GroupQuestion.Network.USUAL_BITS_PER_SECOND;
    }

    public boolean isDue(Way way, long nowNanos) {
        Surveyed known = surveyed.get(way);
        return known == null || known.roundTrips.size() < SAMPLES || nowNanos - known.lastNanos >= FRESH_NANOS;
    }

    public void timed(Way way, GroupMessage.Distance found, long nowNanos) {
        note(way, found.roundTripNanos(), nowNanos).bitsPerSecond =
                Math.min(bits(found.ownMegabits()), bits(found.otherMegabits()));
    }

    private static double bits(int megabits) {
        return megabits == 0 ? GroupQuestion.Network.USUAL_BITS_PER_SECOND : 1e6 * megabits;
    }

    private Surveyed note(Way way, long roundTripNanos, long nowNanos) {
        Surveyed known = surveyed.computeIfAbsent(way, _ -> new Surveyed());
        known.lastNanos = nowNanos;
        known.roundTrips.addLast(roundTripNanos);
        if (known.roundTrips.size() > SAMPLES) {
            known.roundTrips.removeFirst();
        }
        return known;
    }

    public void failed(Way way, String why, long nowNanos) {
        note(way, FAILED, nowNanos).trouble = why;
    }

    /** In nanoseconds, of the pairs that have reached each other. */
    public Map<Set<NodeId>, Long> roundTrips() {
        var best = new HashMap<Set<NodeId>, Long>();
        surveyed.forEach((way, known) -> best.merge(way.ends(), Collections.min(known.roundTrips), Math::min));
        best.values().removeIf(nanos -> nanos == FAILED);
        return best;
    }

    /** The speed of each surveyed pair's slower adapter. */
    public Map<Set<NodeId>, Double> bitsPerSecond() {
        var bits = new HashMap<Set<NodeId>, Double>();
        surveyed.forEach((way, known) -> bits.merge(way.ends(), known.bitsPerSecond, Math::min));
        return bits;
    }

    /** The pairs of which one has not reached the other in any recent survey, with the reason. */
    public Map<Set<NodeId>, String> unreachable() {
        var troubles = new HashMap<Set<NodeId>, String>();
        surveyed.forEach((way, known) -> {
            if (Collections.min(known.roundTrips) == FAILED) {
                troubles.put(way.ends(), known.trouble);
            }
        });
        return troubles;
    }

    /** Forgets the ways of all other nodes. */
    public void retain(Set<NodeId> nodes) {
        surveyed.keySet().removeIf(way -> !nodes.containsAll(way.ends()));
    }
}
