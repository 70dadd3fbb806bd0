package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.util.List;

/**
 * Reference-counted blocks of one size, for the parts of one {@link CachePart.Pool}. Nobody writes a shared block.
 *
 * @param <B> names a block
 */
public interface BlockPool<B> {
    /** A block that nobody else holds. Its contents are left over from others. */
    B take();

    B share(B block);

    boolean isShared(B block);

    /** A block that nobody else holds, with the contents of another. */
    B copyOf(B block);

    void giveBack(B block);

    /** Copies one part of each block to host memory, one after another, or from there if inwards. */
    void copy(int part, List<B> blocks, MemorySegment host, boolean inwards);
}
