package shoal.core.expert;

import java.util.Locale;
import java.util.Map;
import java.util.NavigableMap;
import java.util.TreeMap;
import shoal.codec.expert.ExpertRegistry;

/**
 * Shares a memory limit out among experts of different sizes. A slot is reused for experts of one size, so that paging
 * allocates nothing; each size gets the same share of its experts.
 */
public final class ExpertSlots {
    private ExpertSlots() {}

    /** The least limit: a token's experts of one layer, and one expert of each size. */
    public static long leastBytes(ExpertRegistry registry) {
        NavigableMap<Long, Integer> sizes = countsBySize(registry);
        if (sizes.isEmpty()) {
            return 0;
        }
        return Math.max(
                sizes.lastKey() * registry.usedPerToken(),
                sizes.keySet().stream().mapToLong(Long::longValue).sum());
    }

    /** @throws IllegalArgumentException if the limit is below {@link #leastBytes}; it names both numbers */
    public static void requireRoom(ExpertRegistry registry, long limitBytes) {
        long least = leastBytes(registry);
        if (limitBytes < least) {
            throw new IllegalArgumentException(String.format(
                    Locale.ROOT,
                    "the limit for experts is %,d bytes, but every token needs %d experts of a layer at once, which take %,d."
                            + " Set compute.expertBytes (--expert-bytes) to that or more; all experts take %,d.",
                    limitBytes,
                    registry.usedPerToken(),
                    least,
                    registry.totalBytes()));
        }
    }

    /** How many slots each size of expert gets; at least one, and together within the limit. */
    public static NavigableMap<Long, Integer> bySize(ExpertRegistry registry, long limitBytes) {
        requireRoom(registry, limitBytes);
        NavigableMap<Long, Integer> counts = countsBySize(registry);
        var slots = new TreeMap<Long, Integer>();
        long left = limitBytes;
        for (long size : counts.keySet()) {
            slots.put(size, 1);
            left -= size;
        }
        while (true) {
            long next = 0;
            double leastShare = 1;
            for (Map.Entry<Long, Integer> kind : counts.entrySet()) {
                double share = (double) slots.getOrDefault(kind.getKey(), 0) / kind.getValue();
                if (kind.getKey() <= left && share < leastShare) {
                    next = kind.getKey();
                    leastShare = share;
                }
            }
            if (next == 0) {
                return slots;
            }
            slots.merge(next, 1, Integer::sum);
            left -= next;
        }
    }

    private static NavigableMap<Long, Integer> countsBySize(ExpertRegistry registry) {
        var counts = new TreeMap<Long, Integer>();
        registry.layers()
                .forEach(layer -> counts.merge(registry.expertBytes(layer), registry.expertsPerLayer(), Integer::sum));
        return counts;
    }
}
