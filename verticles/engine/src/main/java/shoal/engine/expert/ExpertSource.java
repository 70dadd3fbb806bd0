package shoal.engine.expert;

import java.io.IOException;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import shoal.codec.expert.ExpertId;

/** Where experts come from. Several of the cache's threads call it at once. */
public interface ExpertSource extends AutoCloseable {
    /**
     * Blocks until all parts are filled with verified bytes.
     *
     * @throws IOException if no source has the expert; the message names it and reaches the user
     */
    void read(ExpertId id, ExpertBuffer into) throws IOException;

    /** As {@link shoal.bridge.kernel.ExpertPaging#computeElsewhere}, for an expert that is not in memory. It must not block. */
    default @Nullable CompletableFuture<float[]> compute(ExpertId id, int tokens, Supplier<float[]> inputs) {
        return null;
    }

    /** False for an expert that would be computed elsewhere. It is called under the cache's lock, so it must be quick. */
    default boolean isWorthPrefetching(ExpertId id) {
        return true;
    }

    /** Makes the reads in progress end soon. */
    @Override
    default void close() {}
}
