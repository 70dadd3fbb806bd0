package shoal.bridge.kernel.device;

import java.util.Arrays;
import java.util.BitSet;
import shoal.bridge.kernel.BlockPool;

/** Counts who holds which block of a device's pool. The lowest free one is taken first, which keeps those in use close together. */
public abstract class NumberedBlocks implements BlockPool<Integer> {
    private final BitSet taken = new BitSet();
    private int[] holders = new int[0];

    protected NumberedBlocks() {}

    protected abstract void copyBlock(int from, int to);

    @Override
    public Integer take() {
        int block = taken.nextClearBit(0);
        if (block >= holders.length) {
            holders = Arrays.copyOf(holders, 2 * block + 1);
        }
        taken.set(block);
        return share(block);
    }

    @Override
    public final Integer share(Integer block) {
        holders[block]++;
        return block;
    }

    @Override
    public final boolean isShared(Integer block) {
        return holders[block] > 1;
    }

    @Override
    public final Integer copyOf(Integer block) {
        int copy = take();
        copyBlock(block, copy);
        return copy;
    }

    @Override
    public final void giveBack(Integer block) {
        taken.set(block, --holders[block] > 0);
    }

    public final boolean isTaken(int block) {
        return taken.get(block);
    }

    /** A block that several hold counts once. */
    public final int used() {
        return taken.cardinality();
    }

    /** The number after the highest block in use. */
    public final int end() {
        return taken.length();
    }
}
