package shoal.core.lifecycle;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.Set;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import shoal.core.models.Supply;

/**
 * Fails the requests that wait for a model whose files cannot come. While a model has requests and no pipeline, it asks for the
 * model's {@link Supply} at each beat. A fetch alone would look for a source for minutes, and then begin again.
 */
final class MissingFileWatchdog {
    /** A little less than a beat. One answer may meet a file that is being renamed, so no wait ends before the second. */
    private static final long AGAIN_NANOS = Duration.ofMillis(800).toNanos();

    /** Spares that have their layers in memory take over within this time, and need no file. */
    private static final long FAILOVER_NANOS = Duration.ofMillis(2800).toNanos();

    /** The connection of a machine that has died has ended by then. */
    private static final long UNHEARD_NANOS = Duration.ofSeconds(15).toNanos();

    /** So long a new request waits for a machine that has vanished from a pipeline. An admitted one waits twice as long. */
    private static final long RETURN_NANOS = Duration.ofSeconds(30).toNanos();

    private final Consumer<LifecycleEffect> effects;
    private final Map<String, Watch> watches = new HashMap<>();
    private final Map<String, Long> fellNanos = new HashMap<>();
    private Set<String> standing = Set.of();

    private static final class Watch {
        final long begunNanos;

        @Nullable Supply supply;

        boolean isAsking;
        boolean awaitsSecondAnswer;
        long askNanos;

        /** The first and the last answer of the present kind. */
        long firstNanos;

        long lastNanos;

        Watch(long nowNanos) {
            begunNanos = nowNanos;
            askNanos = nowNanos;
        }
    }

    MissingFileWatchdog(Consumer<LifecycleEffect> effects) {
        this.effects = effects;
    }

    /** @param wanted the models that have requests @param served those whose pipeline stands */
    void review(Set<String> wanted, Set<String> served, Set<String> planned, long nowNanos) {
        standing.forEach(file -> fellNanos.put(file, nowNanos));
        fellNanos.keySet().retainAll(planned);
        standing = served;
        watches.keySet().removeIf(file -> !wanted.contains(file) || served.contains(file));
        wanted.stream()
                .filter(file -> !served.contains(file))
                .forEach(file -> watches.putIfAbsent(file, new Watch(nowNanos)));
        watches.forEach((file, watch) -> {
            if (!watch.isAsking && nowNanos >= watch.askNanos) {
                watch.isAsking = true;
                watch.askNanos = nowNanos + AGAIN_NANOS;
                effects.accept(new LifecycleEffect.AskSupply(file));
            }
        });
    }

    void supplied(String file, Supply supply, long nowNanos) {
        if (watches.get(file) instanceof Watch watch) {
            boolean isNews = watch.supply == null || watch.supply.kind() != supply.kind();
            watch.firstNanos = isNews ? nowNanos : watch.firstNanos;
            watch.awaitsSecondAnswer =
                    isNews && (supply.kind() == Supply.Kind.AWAY || supply.kind() == Supply.Kind.LOST);
            if (watch.awaitsSecondAnswer) {
                watch.askNanos = nowNanos + AGAIN_NANOS;
            }
            watch.lastNanos = nowNanos;
            watch.supply = supply;
            watch.isAsking = false;
        }
    }

    /** A first answer comes between two beats if it had to wait for a silent machine. The second must not take two more. */
    long deadlineNanos() {
        return watches.values().stream()
                .filter(watch -> watch.awaitsSecondAnswer && !watch.isAsking)
                .mapToLong(watch -> watch.askNanos)
                .min()
                .orElse(Long.MAX_VALUE);
    }

    Supply supplyOf(String file) {
        return watches.get(file) instanceof Watch watch && watch.supply != null ? watch.supply : Supply.AT_HAND;
    }

    /** Whether a request should not go to a coordinator yet, which would name a symptom where the cause is known, or about to be. */
    boolean holdsBack(String file, long nowNanos) {
        return watches.get(file) instanceof Watch watch
                && (watch.supply == null
                        ? nowNanos - watch.begunNanos < AGAIN_NANOS
                        : watch.supply.kind() == Supply.Kind.CHECKING
                                || patienceNanos(file, false, nowNanos) != Long.MAX_VALUE);
    }

    boolean isInVain(String file, boolean isAdmitted, long nowNanos) {
        return watches.get(file) instanceof Watch watch
                && watch.lastNanos - watch.firstNanos >= patienceNanos(file, isAdmitted, nowNanos);
    }

    private long patienceNanos(String file, boolean isAdmitted, long nowNanos) {
        boolean hasJustFallen =
                fellNanos.get(file) instanceof Long fell && nowNanos - fell < (isAdmitted ? 2 : 1) * RETURN_NANOS;
        return switch (supplyOf(file).kind()) {
            case AT_HAND, CHECKING, COMING -> Long.MAX_VALUE;
            case UNHEARD -> hasJustFallen ? Long.MAX_VALUE : UNHEARD_NANOS;
            case AWAY -> hasJustFallen ? Long.MAX_VALUE : AGAIN_NANOS;
            case LOST -> hasJustFallen ? FAILOVER_NANOS : AGAIN_NANOS;
        };
    }
}
