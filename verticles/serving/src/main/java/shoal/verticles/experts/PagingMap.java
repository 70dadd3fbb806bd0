package shoal.verticles.experts;

import java.util.Arrays;
import java.util.BitSet;
import java.util.HashMap;
import java.util.Locale;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.LayerRange;
import shoal.codec.base.NodeId;
import shoal.codec.expert.ExpertId;
import shoal.codec.expert.ExpertRegistry;
import shoal.core.holders.Source;
import shoal.engine.expert.ExpertEvent;
import shoal.verticles.bus.StageMessage;

/**
 * Notes what happens to a stage's experts, one letter each: {@code .} is absent, {@code o} in memory, {@code H} a hit, and {@code C} computed
 * by its holder. One that came is {@code M} from a peer's memory, {@code D} from the own disk, or {@code P} from a peer's disk; in lower case if
 * a prefetch brought it. Safe for several threads.
 */
final class PagingMap implements ExpertEvent.Listener {
    private final ExpertRegistry registry;
    private final char[] letters;
    private final Source.Tier[] tiers;
    private final BitSet resident = new BitSet();
    private final Map<String, Long> counts = new TreeMap<>();
    private final Map<NodeId, Long> byHolder = new HashMap<>();
    private boolean changed;
    private volatile boolean full;

    PagingMap(ExpertRegistry registry) {
        this.registry = registry;
        letters = new char[registry.count()];
        tiers = new Source.Tier[letters.length];
    }

    @Override
    public synchronized void on(ExpertEvent event, ExpertId id) {
        int index = registry.indexOf(id);
        count(event);
        switch (event) {
            case HIT -> letters[index] = letters[index] == 0 ? 'H' : letters[index];
            case LOADED, PREFETCHED -> {
                char letter = switch (tiers[index]) {
                    case PEER_MEMORY -> 'M';
                    case OWN_DISK -> 'D';
                    case PEER_DISK -> 'P';
                };
                letters[index] = event == ExpertEvent.LOADED ? letter : Character.toLowerCase(letter);
                resident.set(index);
            }
            case EVICTED -> {
                resident.clear(index);
                full = true;
            }
            case LATE, MISS -> {}
        }
    }

    synchronized void came(ExpertId id, Source from) {
        tiers[registry.indexOf(id)] = from.tier();
        count(from.tier());
        if (from.peer() != null) {
            byHolder.merge(from.peer(), 1L, Long::sum);
        }
    }

    synchronized void computed(ExpertId id, NodeId holder) {
        letters[registry.indexOf(id)] = 'C';
        counts.merge("computed", 1L, Long::sum);
        byHolder.merge(holder, 1L, Long::sum);
        changed = true;
    }

    private void count(Enum<?> what) {
        counts.merge(what.name(), 1L, Long::sum);
        changed = true;
    }

    /** Whether the cache has had to drop an expert for another. */
    boolean isFull() {
        return full;
    }

    /** What has happened since the last call; null if nothing has. */
    synchronized StageMessage.@Nullable ExpertsPaged take(LayerRange layers) {
        if (!changed) {
            return null;
        }
        changed = false;
        var all = new StringBuilder();
        for (int i = 0; i < letters.length; i++) {
            all.append(letters[i] != 0 ? letters[i] : resident.get(i) ? 'o' : '.');
        }
        Arrays.fill(letters, (char) 0);
        int width = registry.expertsPerLayer();
        var named = new TreeMap<String, Long>();
        counts.forEach((name, count) -> named.put(name.toLowerCase(Locale.ROOT), count));
        return new StageMessage.ExpertsPaged(
                layers,
                IntStream.range(0, letters.length / width)
                        .mapToObj(row -> all.substring(row * width, (row + 1) * width))
                        .toList(),
                named,
                Map.copyOf(byHolder));
    }
}
