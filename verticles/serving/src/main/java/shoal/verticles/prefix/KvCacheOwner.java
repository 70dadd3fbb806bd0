package shoal.verticles.prefix;

import shoal.verticles.membership.CacheOwners;

/** The owner of a KV cache, and that owner's generation when the work on it began. See {@link CacheOwners}. */
public record KvCacheOwner(String id, String generation) {
    boolean isValid(CacheOwners now) {
        return !generation.isEmpty() && generation.equals(now.generation(id));
    }
}
