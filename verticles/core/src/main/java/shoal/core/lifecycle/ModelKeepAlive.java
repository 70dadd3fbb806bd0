package shoal.core.lifecycle;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** The keep-alive of loaded models: when each was last used, on any machine, and how long it stays after that. */
final class ModelKeepAlive {
    /** Ollama's. */
    private final Map<String, Long> usedNanos = new HashMap<>();

    private final Map<String, Wish> wishes = new HashMap<>();

    /** A keep-alive, and when it was named. */
    record Wish(long nanos, long keepMillis) {}

    /** A use that names no keep-alive leaves the last one in force. */
    void note(String file, long nanos, long keepMillis) {
        usedNanos.merge(file, nanos, Math::max);
        if (keepMillis != Demand.UNSAID) {
            wishes.merge(
                    file, new Wish(nanos, keepMillis), (known, told) -> told.nanos() >= known.nanos() ? told : known);
        }
    }

    void forget(String file) {
        usedNanos.remove(file);
        wishes.remove(file);
    }

    long usedNanos(String file) {
        return usedNanos.getOrDefault(file, 0L);
    }

    long namedKeepMillis(String file) {
        return wishes.get(file) instanceof Wish wish ? wish.keepMillis() : Demand.UNSAID;
    }

    /** {@link Long#MAX_VALUE} if it stays. */
    long expiryNanos(String file, ClusterReports swarm) {
        long keep = wishes.get(file) instanceof Wish wish
                ? wish.keepMillis()
                : swarm.isKept(file) ? Demand.FOREVER : Demand.USUAL_KEEP_MILLIS;
        return keep == Demand.FOREVER || swarm.isPinned(file)
                ? Long.MAX_VALUE
                : usedNanos(file) + Duration.ofMillis(keep).toNanos();
    }
}
