package shoal.engine.model;

import java.util.List;
import shoal.codec.base.ByteRange;

/** The bytes of a file that is being fetched. Implementations are thread-safe. */
public interface ArrivingBytes extends Presence {
    /** Once this is true, it stays true. */
    boolean isWhole();

    /**
     * Has these bytes fetched before all others, and blocks until they are verified.
     *
     * @throws java.io.UncheckedIOException if they will not come
     * @throws java.util.concurrent.CancellationException if the user no longer wants to wait
     */
    void await(List<ByteRange> ranges);
}
