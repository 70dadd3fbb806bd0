package shoal.verticles.membership;

import java.util.HashMap;
import java.util.HexFormat;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;
import shoal.codec.base.ByteWriter;
import shoal.codec.base.Hash256;
import shoal.core.people.Person;

/**
 * Whose KV caches are valid at one moment. A cache is labelled with its owner's generation, which changes at each clearing. So a machine
 * that was off finds its stale files without comparing clocks.
 */
public final class CacheOwners {
    /** For a role, which has no records. */
    public static final CacheOwners NONE = new CacheOwners("", Map.of(), Set.of());

    /** All who are no person. */
    public static final String COMMON = "common";

    /** Owns what an earlier version has written or ordered, which may be anybody's. */
    public static final String UNKNOWN = "unknown";

    /** Stands for every owner in a clearing. */
    public static final String ALL = "all";

    private final String swarm;
    private final Map<CacheClearingRecord.Key, Long> clearings;
    private final Set<String> removed = new TreeSet<>();
    private final Map<String, String> generations = new ConcurrentHashMap<>();

    CacheOwners(String swarm, Map<CacheClearingRecord.Key, Long> clearings, Set<Long> removedIds) {
        this.swarm = swarm;
        this.clearings = clearings;
        removedIds.forEach(id -> removed.add(ofPerson(id)));
    }

    /** @param scope of a request; null if a coordinator has not told it */
    public static String ofScope(@Nullable String scope) {
        if (scope == null) {
            return UNKNOWN;
        }
        OptionalLong person = Person.idOf(scope);
        return person.isPresent() ? ofPerson(person.getAsLong()) : scope.isEmpty() ? COMMON : UNKNOWN;
    }

    static String ofPerson(long id) {
        return HexFormat.of().toHexDigits(id);
    }

    /** Hexadecimal digits; empty for a person who is removed. */
    public String generation(String owner) {
        return removed.contains(owner) ? "" : generations.computeIfAbsent(owner, this::digest);
    }

    private String digest(String owner) {
        var own = new HashMap<>(clearings);
        ByteWriter out = new ByteWriter().putText(swarm);
        if (owner.equals(UNKNOWN)) {
            removed.forEach(out::putText);
        } else {
            own.keySet()
                    .removeIf(key -> !key.owner().equals(owner) && !key.owner().equals(ALL));
        }
        return Hash256.sha256(out.toBytes(), CacheClearingRecord.offerOf(own))
                .toHex()
                .substring(0, 12);
    }

    /** Whether an owner's caches of an earlier moment have to go. */
    public boolean clearsSince(CacheOwners earlier, String owner) {
        return !generation(owner).equals(earlier.generation(owner));
    }
}
