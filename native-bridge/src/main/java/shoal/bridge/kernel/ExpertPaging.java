package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/** What kernels need of a bounded cache of experts. Implementations are thread-safe. */
public interface ExpertPaging {
    /** An expert that stays in memory until its turn moves on. */
    interface Resident {
        int expert();

        /** The expert's rows of one of the layer's stacked tensors. */
        MemorySegment part(int index);
    }

    /** The experts that one layer of one batch needs, in the order in which they are ready. One thread uses it. */
    interface Turn extends AutoCloseable {
        /**
         * Releases the experts of the last call, and waits for more.
         *
         * @return empty when none is {@link #awaited}, or when none came in time
         * @throws java.io.UncheckedIOException if an expert cannot be had; the message names it
         */
        List<? extends Resident> next(long patienceNanos);

        /** The experts that {@link #next} has not given yet. */
        int[] awaited();

        /** Those of them that cannot be had. */
        int[] failed();

        /** Those that are still awaited are fetched all the same. */
        @Override
        void close();
    }

    /** Fetches these experts before all others. Guesses for the layer that were wrong are dropped. */
    Turn need(int layer, int[] experts);

    /** Fetches experts that a layer may need soon, the likeliest first, as far as that pays. Replaces earlier guesses for the layer. */
    void expect(int layer, int[] experts, float[] chances);

    /**
     * Has an expert computed where it lives, if it is not in memory and that is cheaper than fetching it.
     *
     * @param inputs gives (tokens, hidden); it is called before this returns, or never
     * @return (tokens, hidden), or null to fetch the expert; so does the caller if the future fails
     */
    @Nullable CompletableFuture<float[]> computeElsewhere(int layer, int expert, int tokens, Supplier<float[]> inputs);

    /** Returns the listener for long waits on this thread, or null. */
    @Nullable LateExperts watcher();

    /** The router sent one token of a sequence to an expert. */
    void chosen(SequenceMemory sequence, int layer, int expert);
}
