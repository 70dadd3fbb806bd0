package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;

/**
 * Keys and values of one sequence in one stage, in a provider's memory. It grows as positions are written. It is not
 * thread-safe, and may be closed only while no batch uses it.
 */
public interface SequenceMemory extends AutoCloseable {
    /** Positions held: 0..length-1. */
    int length();

    /** Most positions it may ever hold. */
    int capacity();

    /** Forgets positions from length on. @throws IllegalArgumentException if there are fewer */
    void truncate(int length);

    /**
     * A new sequence that begins with the first positions of this one; the caller closes it. Whole pages are shared
     * until one of the two writes there, so a long common prefix takes memory and time once.
     *
     * @throws IllegalArgumentException if there are fewer positions
     */
    SequenceMemory fork(int positions);

    /**
     * The greatest length, at most this one, that {@link #truncate}, {@link #fork} and a batch accept. Where the shape {@link
     * CacheShape#needsSnapshots needs snapshots}, those are the present length, each snapshot, and 0. Going back drops later snapshots,
     * and a fork inherits the earlier ones.
     */
    default int resumePoint(int position) {
        return Math.min(position, length());
    }

    /** Keeps a snapshot at the present length, if the shape needs any. It takes memory once the sequence grows. */
    default void snapshot() {}

    /** The lengths at which snapshots are kept, rising. */
    default int[] snapshots() {
        return new int[0];
    }

    /** Does nothing if there is no snapshot at this length. */
    default void dropSnapshot(int length) {}

    /** Writes {@link CacheShape#snapshotBytes} bytes. @throws IllegalArgumentException if the length is no resume point */
    default void copySnapshotTo(int length, MemorySegment to) {}

    /**
     * Restores the snapshot that {@link #copySnapshotTo} wrote for the current length. After {@link #copyFrom}, the
     * sequence needs it to continue.
     */
    default void copySnapshotFrom(MemorySegment from) {}

    /** Returns the shape of this sequence's cache. */
    CacheShape shape();

    /** Whether a key or value that is too large for the cache shows only later, as NaN in the results. A device cannot throw. */
    default boolean mayOverflowUnnoticed() {
        return shape().type() != CacheType.F32;
    }

    /**
     * Copies keys and values of the positions that are asked for.
     *
     * @throws IllegalArgumentException if it does not have them, or is of another shape
     */
    void copyTo(KeyValuePages to);

    /**
     * Appends copied positions. The sequence then continues like the original, bit for bit if both use the same kind of
     * kernels.
     *
     * @throws IllegalArgumentException if they do not fit
     */
    void copyFrom(KeyValuePages from);

    /** Bytes of the pages and snapshots that it holds, shared ones included. */
    long sizeBytes();

    @Override
    void close();
}
