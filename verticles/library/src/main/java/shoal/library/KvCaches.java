package shoal.library;

import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.LinkedHashMap;
import java.util.Optional;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.engine.generate.LocalGenerator.Context;

/**
 * Keeps KV caches between calls (prefix caching). Conversations and single calls have separate limits, so that a burst of single calls
 * evicts no conversation. One thread at a time.
 */
final class KvCaches implements AutoCloseable {
    private record Shared(Context cache, int promptTokens) {}

    private final Supplier<Context> opener;
    private final int mostOwned;
    private final int mostShared;

    /** Both lists begin with the least recently used cache, and hold none that is in use. */
    private final LinkedHashMap<Object, Context> owned = new LinkedHashMap<>();

    private final Deque<Shared> shared = new ArrayDeque<>();

    KvCaches(Supplier<Context> opener, int mostOwned, int mostShared) {
        this.opener = opener;
        this.mostOwned = mostOwned;
        this.mostShared = mostShared;
    }

    /** The caller gives the cache back with {@link #keep}, or closes it. */
    Context take(@Nullable Object owner, int[] prompt) {
        Context own = owner == null ? null : owned.remove(owner);
        if (own != null) {
            return own;
        }
        // A prompt that would overwrite most of an earlier one leaves the cache to that one's next turn. Replies do not
        // count,
        // because templates rewrite them.
        Optional<Shared> best = shared.stream()
                .filter(each -> 2 * each.cache.reusable(prompt) >= each.promptTokens)
                .max(Comparator.comparingInt(each -> each.cache.reusable(prompt)));
        if (best.isPresent()) {
            shared.remove(best.get());
            return best.get().cache;
        }
        return shared.size() == mostShared && owner == null ? shared.removeFirst().cache : opener.get();
    }

    void keep(@Nullable Object owner, Context cache, int promptTokens) {
        if (owner == null) {
            shared.addLast(new Shared(cache, promptTokens));
        } else if (owned.put(owner, cache) instanceof Context ofParallelTurn) {
            ofParallelTurn.close();
        }
        if (shared.size() > mostShared) {
            shared.removeFirst().cache.close();
        }
        if (owned.size() > mostOwned) {
            owned.pollFirstEntry().getValue().close();
        }
    }

    @Override
    public void close() {
        owned.values().forEach(Context::close);
        shared.forEach(each -> each.cache.close());
    }
}
