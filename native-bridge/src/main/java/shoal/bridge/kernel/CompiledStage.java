package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;

/** A {@link StageProgram} ready to run. One batch at a time; further callers wait. */
public interface CompiledStage extends AutoCloseable {
    /** Memory for one sequence of at most capacity positions; the caller closes it. */
    SequenceMemory openSequence(int capacity);

    /** Pages of keys and values that its open sequences hold; one that several share counts once. */
    int pagesInUse();

    /**
     * Runs the batch and fills its output. The result of a token depends on its own sequence alone, to the last bit: not on
     * the other slices, on how a prompt was cut into batches, or on the number of threads. {@link Kernels#dependsOnBatch} makes an exception.
     *
     * @throws IllegalArgumentException if a shape, a position or a token id does not fit; nothing was computed then
     * @throws NoNumberException if experts can't be chosen, since the router's output is no number
     * @throws CacheLostException if its sequences must be computed again
     * @throws StageLostException if what it computes on is gone
     */
    void run(StageBatch batch);

    /**
     * Begins a batch whose last layers can't be computed yet. Its positions are taken at once, so others of the same
     * sequences may begin after it. Batches must pass each layer in the order in which they began.
     *
     * @param layers that are computed now, 1 and more
     * @throws UnsupportedOperationException if these kernels need all weights before they compute anything
     */
    default PausedBatch begin(StageBatch batch, int layers) {
        throw new UnsupportedOperationException("these kernels compute whole stages alone");
    }

    /** Whether a batch that is {@linkplain #begin begun} layer by layer is as fast as one that is run whole. */
    default boolean pausesFreely() {
        return false;
    }

    /**
     * Computes one routed expert for another machine, unweighted. Any thread may call it, also while a batch runs.
     *
     * @param mixture counts the stage's layers that have experts
     * @param inputs (tokens, hidden), as is the result
     * @throws UnsupportedOperationException if these kernels run on a device
     */
    default float[] runExpert(int mixture, int expert, float[] inputs) {
        throw new UnsupportedOperationException("these kernels compute whole stages alone");
    }

    /** How many of a row's highest logits it picks by itself, at most; 0 if it gives whole rows alone. */
    default int mostPicks() {
        return 0;
    }

    /**
     * Reads a whole row of the last batch, from which it has {@linkplain #mostPicks picked}.
     *
     * @param row counts the batch's wanted rows
     */
    default void readLogits(int row, MemorySegment to) {
        throw new UnsupportedOperationException("these kernels give whole rows");
    }

    /** Whether its device computes a batch that is {@linkplain #queue queued} while the caller does something else. */
    default boolean queues() {
        return false;
    }

    /**
     * Prepares a batch of text, also while the one before it is still computing. The caller may fill in its token ids until it calls
     * {@link PausedBatch#start}. {@link PausedBatch#goOn} waits for all its layers.
     */
    default PausedBatch queue(StageBatch batch) {
        throw new UnsupportedOperationException("these kernels compute on the caller's thread");
    }

    /** Whether batches run faster within {@link ExpendableThread#run}. */
    default boolean callsDriver() {
        return false;
    }

    /** Whether any thread may copy out of a sequence that it owns, without holding up the batches for long. */
    default boolean exportsBesideBatches() {
        return false;
    }

    /** For how many positions of all sequences its device has memory. */
    default long mostPositions() {
        return Long.MAX_VALUE;
    }

    /** Whether other stages hold a part of its place on a device, so that its present speed says little. */
    default boolean isDisplaced() {
        return false;
    }

    /** Which layers run where, if that is not all on what was asked for first; else empty. */
    default String placement() {
        return "";
    }

    @Override
    void close();

    default Threads threads() {
        return Threads.CALLER;
    }
}
