package shoal.engine.expert;

import shoal.codec.expert.ExpertId;

/** What happened to an expert in a cache. */
public enum ExpertEvent {
    /** A router chose it, and it was in memory. */
    HIT,
    /** A router chose it while a prefetch was bringing it. */
    LATE,
    /** A router chose it, and nothing had foreseen that. */
    MISS,
    /** It came to memory because a token waits for it. */
    LOADED,
    /** It came to memory ahead of its use. */
    PREFETCHED,
    /** It left the memory. */
    EVICTED;

    /** It is called under the cache's lock, so it must be quick and must not call the cache. */
    @FunctionalInterface
    public interface Listener {
        void on(ExpertEvent event, ExpertId id);
    }
}
