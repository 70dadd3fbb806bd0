package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.util.List;

/**
 * Reference-counted blocks of one size, for the parts of one {@link CachePart.Pool}. A shared block is read-only.
 *
 * @param <B> names a block
 */
public interface BlockPool<B> {
    /** Returns an unshared block, whose contents are stale. */
    B take();

    B share(B block);

    boolean isShared(B block);

    /** Returns an unshared copy of a block. */
    B copyOf(B block);

    void giveBack(B block);

    /** Copies one part of each block to host memory, one after another, or from there if inwards. */
    void copy(int part, List<B> blocks, MemorySegment host, boolean inwards);
}
