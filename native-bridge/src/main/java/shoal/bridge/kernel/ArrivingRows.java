package shoal.bridge.kernel;

/** The rows of a matrix whose file is still being fetched. */
@FunctionalInterface
public interface ArrivingRows {
    /**
     * Blocks until {@code count} rows from each of {@code firstRows} on are verified. Several threads may call it at once.
     *
     * @throws java.io.UncheckedIOException if they will not come
     * @throws java.util.concurrent.CancellationException if the user no longer wants to wait
     */
    void await(int[] firstRows, int count);
}
