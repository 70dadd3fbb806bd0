package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import shoal.bridge.kernel.CacheOp;

/**
 * One value head of a {@link CacheOp.Recurrence} over consecutive rows. The arrays are those of the operation's slots.
 *
 * @param state (key size, value size) in F32, outside the heap; it is updated in place
 */
public record RecurrenceBlock(
        CacheOp.Recurrence op,
        int head,
        int firstRow,
        int rows,
        float[] queries,
        float[] keys,
        float[] values,
        float[] decays,
        float[] strengths,
        MemorySegment state,
        float[] out) {
    /** Where this head's query and key begin in a row of the batch. */
    public int keyAt(int row) {
        int keyHead = op.grouped() ? head / (op.heads() / op.keyHeads()) : head % op.keyHeads();
        return (row * op.keyHeads() + keyHead) * op.keySize();
    }

    /** Where its strength lies. Its decays, its value and its result begin at this times their sizes. */
    public int headAt(int row) {
        return row * op.heads() + head;
    }
}
