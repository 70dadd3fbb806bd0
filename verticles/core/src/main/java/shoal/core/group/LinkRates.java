package shoal.core.group;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Collections;
import java.util.Deque;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import shoal.codec.base.Backoff;
import shoal.codec.base.NodeId;
import shoal.codec.group.GroupMessage;

/**
 * What {@link Bursts} have found between nodes, and when they are sent again. An adapter's own rate says nothing of the Wi-Fi, the powerline or
 * the switch behind it. Other traffic only ever lowers a measurement, so the best recent one counts.
 */
public final class LinkRates {
    private static final int SAMPLES = 3;

    /** The first measurement often falls into a download, so the second follows soon. */
    private static final Backoff PAUSES = Backoff.of(Duration.ofMinutes(1), Duration.ofHours(1));

    /** Once a rate is known, each pause is sixteen times the last. */
    private static final int STEPS_WHEN_KNOWN = 4;

    private final Map<Set<NodeId>, Gauged> gauged = new HashMap<>();

    private static final class Gauged {
        final Deque<Long> rates = new ArrayDeque<>();
        int tries;
        long dueNanos;
    }

    public boolean isDue(Distances.Way way, long nowNanos) {
        Gauged known = gauged.get(way.ends());
        return known == null || nowNanos - known.dueNanos >= 0;
    }

    /** @param found as in {@link GroupMessage.Rate} */
    public void measured(Distances.Way way, GroupMessage.Rate found, long nowNanos) {
        Deque<Long> rates = tried(way, nowNanos).rates;
        rates.addLast(found.bitsPerSecond());
        if (rates.size() > SAMPLES) {
            rates.removeFirst();
        }
    }

    public void failed(Distances.Way way, long nowNanos) {
        tried(way, nowNanos);
    }

    private Gauged tried(Distances.Way way, long nowNanos) {
        Gauged known = gauged.computeIfAbsent(way.ends(), _ -> new Gauged());
        known.dueNanos = nowNanos + PAUSES.nanos(known.rates.isEmpty() ? known.tries : STEPS_WHEN_KNOWN * known.tries);
        known.tries++;
        return known;
    }

    /** The rates that were measured, and the adapters' for all other pairs. */
    public Map<Set<NodeId>, Double> over(Map<Set<NodeId>, Double> adapters) {
        var all = new HashMap<>(adapters);
        gauged.forEach((pair, known) -> {
            if (!known.rates.isEmpty() && Collections.max(known.rates) > 0) {
                all.put(pair, (double) Collections.max(known.rates));
            }
        });
        return all;
    }

    /** The pairs among these ways that must not form a group yet, with the reason. */
    public Map<Set<NodeId>, String> awaited(Set<Distances.Way> ways) {
        var awaited = new HashMap<Set<NodeId>, String>();
        for (Distances.Way way : ways) {
            Gauged known = gauged.get(way.ends());
            if (known == null) {
                awaited.put(way.ends(), "its link is measured once no answer runs");
            } else if (known.rates.isEmpty()) {
                awaited.put(way.ends(), "its link could not be measured, and is tried again later");
            }
        }
        return awaited;
    }

    /** Forgets the links of all other nodes. */
    public void retain(Set<NodeId> nodes) {
        gauged.keySet().removeIf(pair -> !nodes.containsAll(pair));
    }
}
