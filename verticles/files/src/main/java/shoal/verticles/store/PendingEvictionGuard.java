package shoal.verticles.store;

import java.io.IOException;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import shoal.codec.base.Hash256;

/** Holds evictions back while a machine starts. It takes layers a moment before it can ask its swarm about last copies. */
final class PendingEvictionGuard implements EvictionGuard {
    private static final long PATIENCE_SECONDS = 60;

    private final CompletableFuture<EvictionGuard> real = new CompletableFuture<>();

    void become(EvictionGuard guard) {
        real.complete(guard);
    }

    @Override
    public boolean watches(Hash256 piecesRoot) {
        return true;
    }

    @Override
    public Map<Hash256, String> clear(List<Hash256> piecesRoots, Deletion deletion) throws IOException {
        EvictionGuard guard = real.copy()
                .completeOnTimeout(this, PATIENCE_SECONDS, TimeUnit.SECONDS)
                .join();
        if (guard == this) {
            throw new IOException("this machine has not started yet, and cannot make room on its disk. Try again.");
        }
        return guard.clear(piecesRoots, deletion);
    }
}
