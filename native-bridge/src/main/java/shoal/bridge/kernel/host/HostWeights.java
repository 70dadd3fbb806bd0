package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ArrivingRows;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.library.ScatteredReads;
import shoal.codec.gguf.GgmlType;

/**
 * A matrix that stays where it is mapped. The file's owner owns the segment.
 *
 * @param arriving null if all bytes are there; otherwise a reader must call {@link #await} first
 */
public record HostWeights(
        GgmlType type,
        int rows,
        int columns,
        MemorySegment bytes,
        @Nullable ArrivingRows arriving) implements PreparedWeights {
    public HostWeights(GgmlType type, int rows, int columns, MemorySegment bytes) {
        this(type, rows, columns, bytes, null);
    }

    public HostWeights {
        if (rows < 1 || columns < 1 || columns % type.blockValues() != 0) {
            throw new IllegalArgumentException("a " + type + " matrix of " + rows + " rows of " + columns
                    + " columns; rows are whole blocks of " + type.blockValues());
        }
        long expected = type.sizeBytes((long) rows * columns);
        if (bytes.byteSize() != expected) {
            throw new IllegalArgumentException("a " + type + " matrix of " + rows + " rows of " + columns
                    + " columns has " + expected + " bytes, given are " + bytes.byteSize());
        }
    }

    public long rowBytes() {
        return type.sizeBytes(columns);
    }

    void await(int firstRow, int count) {
        if (arriving != null) {
            arriving.await(new int[] {firstRow}, count);
        }
    }

    /** Waits for several runs of rows at once, so that they travel together. */
    void await(int[] firstRows, int count) {
        if (arriving != null) {
            arriving.await(firstRows, count);
        }
    }

    /** Writes these rows one after another, as F32. */
    void lookUp(int[] ids, HostOperations operations, ComputePool pool, float[] out) {
        await(ids, 1);
        for (int i = 1; i < ids.length; i++) {
            ScatteredReads.prefetch(bytes.asSlice(ids[i] * rowBytes(), rowBytes()));
        }
        pool.ranges(ids.length, pool.pieces(16L * ids.length * columns), (from, to) -> {
            for (int i = from; i < to; i++) {
                operations.dequantiseRow(this, ids[i], out, i * columns);
            }
        });
    }
}
