package shoal.core.lifecycle;

import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import shoal.core.scheduling.QueueLimits;

/**
 * Keeps a model that serves a crowd in memory for a least time. Most of a crowd waits in a queue, where it holds no model. Two crowds whose
 * models do not fit together would otherwise pay a load for each window of requests.
 */
final class MinimumResidencyTime {
    /** Loads then take at most a fifth of the time. */
    private static final int LOADS_PER_TURN = 4;

    /** A first load may have been a download of hours, and somebody waits for the other model. */
    private static final long LONGEST_TURN_NANOS = Duration.ofMinutes(10).toNanos();

    /** Both are by {@link Load#number}. */
    private final Map<Long, Long> loadingSinceNanos = new HashMap<>();

    private final Map<Long, Long> turnEndNanos = new HashMap<>();

    void observe(Collection<Load> plan, ClusterReports swarm, long nowNanos) {
        List<Long> numbers = plan.stream().map(Load::number).toList();
        loadingSinceNanos.keySet().retainAll(numbers);
        turnEndNanos.keySet().retainAll(numbers);
        for (Load load : plan) {
            long loadNanos = nowNanos - loadingSinceNanos.computeIfAbsent(load.number(), _ -> nowNanos);
            if (!turnEndNanos.containsKey(load.number()) && RequestAdmission.isServed(load, swarm)) {
                turnEndNanos.put(load.number(), nowNanos + Math.min(LOADS_PER_TURN * loadNanos, LONGEST_TURN_NANOS));
            }
        }
    }

    boolean hasTurn(Load load, ClusterReports swarm, long nowNanos) {
        return swarm.running(load.file()) >= QueueLimits.CROWD
                && nowNanos < turnEndNanos.getOrDefault(load.number(), nowNanos);
    }
}
