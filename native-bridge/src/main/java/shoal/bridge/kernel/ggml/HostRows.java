package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Objects;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.PreparedWeights;
import shoal.bridge.kernel.StageBatch;

/** A slot whose values the host knows before a graph runs. Masks, positions and rows of tables can be made from it there. */
interface HostRows {
    /** These are made on the device, and never sent. */
    HostRows ZEROS = (_, _, _, to) -> to.fill((byte) 0);

    /** Writes as many of a row's values, from a column on, as there is room for. */
    void copy(StageBatch batch, int row, int column, MemorySegment to);

    /** @param rows gives null for zeros */
    static HostRows of(Function<StageBatch, @Nullable MemorySegment> rows, int width) {
        return (batch, row, column, to) -> {
            MemorySegment all = rows.apply(batch);
            if (all == null) {
                to.fill((byte) 0);
            } else {
                MemorySegment.copy(all, ((long) row * width + column) * Float.BYTES, to, 0, to.byteSize());
            }
        };
    }

    static HostRows tokenIds() {
        return new HostRows() {
            @Override
            public void copy(StageBatch batch, int row, int column, MemorySegment to) {
                to.set(ValueLayout.JAVA_FLOAT, 0, integer(batch, row, column));
            }

            @Override
            public int integer(StageBatch batch, int row, int column) {
                return Objects.requireNonNull(batch.tokenIds())[row];
            }
        };
    }

    default HostRows from(int first) {
        return this == ZEROS ? ZEROS : (batch, row, column, to) -> copy(batch, row, first + column, to);
    }

    /** The rows of a table that these values name. */
    default HostRows lookUp(PreparedWeights table, Ggml ggml) {
        var matrix = (Matrix) table;
        NativeFunction dequantizer = ggml.dequantizer(matrix.type()).orElse(null);
        return (batch, row, column, to) -> {
            int index = integer(batch, row, 0);
            int count = (int) to.byteSize() / Float.BYTES;
            if (dequantizer != null
                    && count == matrix.columns()
                    && to.isNative()
                    && matrix.bytes().isNative()) {
                // It is ten times as fast, and the device waits for it.
                dequantizer.call(matrix.bytes().address() + matrix.offset(index), to.address(), count);
            } else {
                MemorySegment.copy(matrix.row(index), column, to, ValueLayout.JAVA_FLOAT, 0, count);
            }
        };
    }

    default int integer(StageBatch batch, int row, int column) {
        float[] value = new float[1];
        copy(batch, row, column, MemorySegment.ofArray(value));
        return (int) value[0];
    }
}
