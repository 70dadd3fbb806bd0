package shoal.bridge.kernel;

/**
 * A batch of which some layers are computed; what they have made of it is kept. Only one thread may use it at a time.
 */
public interface PausedBatch {
    /** How many of the first layers are computed. */
    int layers();

    /**
     * Computes on until so many of the first layers are done. With the last one the batch's output is filled.
     *
     * @throws IllegalStateException if a sequence has been closed or cut short meanwhile
     * @throws NoNumberException as {@link CompiledStage#run}
     */
    void goOn(int layers);

    /** Hands a {@linkplain CompiledStage#queue queued} batch to the device, and returns at once. */
    default void start() {}

    /** Whether its stage has run another batch since it was queued, so that it can only be abandoned. */
    default boolean isOvertaken() {
        return false;
    }

    /** Gives up a batch that is not done. Its positions then hold nothing of use, so the caller cuts them off. */
    default void abandon() {}
}
