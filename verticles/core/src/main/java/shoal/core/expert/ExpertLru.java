package shoal.core.expert;

import java.util.HashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.SequencedSet;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import shoal.codec.expert.ExpertId;

/**
 * Chooses the expert to evict: the least recently used one outside the hot set, which holds the experts with the most
 * recent uses. The hot set is pinned because a token visits all layers in turn, so plain LRU would evict an expert just
 * before its layer comes again.
 */
public final class ExpertLru {
    /** The share of the slots that the hot set takes. */
    private static final double HOT_SHARE = 0.5;

    /** Uses, for each slot, after which all counts are halved. */
    private static final int HALF_LIFE = 64;

    private final SequencedSet<ExpertId> resident = new LinkedHashSet<>();
    private final Map<ExpertId, Integer> uses = new HashMap<>();
    private final int slots;
    private Set<ExpertId> hot = Set.of();
    private long counted;

    public ExpertLru(int slots) {
        this.slots = slots;
    }

    /** A router chose the expert, whether it is in memory or not. */
    public void used(ExpertId id) {
        uses.merge(id, 1, Integer::sum);
        if (resident.contains(id)) {
            resident.addLast(id);
        }
        if (++counted % slots == 0) {
            hot = uses.entrySet().stream()
                    .sorted(Map.Entry.<ExpertId, Integer>comparingByValue()
                            .reversed()
                            .thenComparing(Map.Entry.comparingByKey()))
                    .limit((long) (slots * HOT_SHARE))
                    .map(Map.Entry::getKey)
                    .collect(Collectors.toSet());
        }
        if (counted % ((long) HALF_LIFE * slots) == 0) {
            uses.replaceAll((_, count) -> count / 2);
        }
    }

    /** The expert has taken a slot, or is expected soon. */
    public void touch(ExpertId id) {
        resident.addLast(id);
    }

    /** The expert was fetched in vain, so it is the next to go. */
    public void demote(ExpertId id) {
        if (resident.contains(id)) {
            resident.addFirst(id);
        }
    }

    public void remove(ExpertId id) {
        resident.remove(id);
    }

    public boolean isHot(ExpertId id) {
        return hot.contains(id);
    }

    /**
     * Returns the expert to evict, or null.
     *
     * @param needed whether a token waits for the slot, in which case a hot expert goes if no other can
     */
    public @Nullable ExpertId victim(Predicate<ExpertId> canGo, boolean needed) {
        ExpertId lastResort = null;
        for (ExpertId id : resident) {
            if (canGo.test(id)) {
                if (!hot.contains(id)) {
                    return id;
                }
                lastResort = lastResort == null ? id : lastResort;
            }
        }
        return needed ? lastResort : null;
    }
}
