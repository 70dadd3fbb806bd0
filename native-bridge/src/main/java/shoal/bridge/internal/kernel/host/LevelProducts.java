package shoal.bridge.internal.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import shoal.bridge.kernel.SumOrder;

/** The inner loops of {@link Int8Attention}. Java has no dot product of bytes, so levels are multiplied as floats, which hold each sum exactly. */
public interface LevelProducts {
    LevelProducts PLAIN = new LevelProducts() {};

    /**
     * Turns bytes that lie as (rows / 4, columns, 4) into rows of floats.
     *
     * @param unsigned whether a byte is its level + 128
     * @param stride floats from one row to the next
     */
    default void unpack(
            MemorySegment page, long at, int rows, int columns, boolean unsigned, float[] out, int to, int stride) {
        for (int row = 0; row < rows; row++) {
            for (int c = 0; c < columns; c++) {
                byte level = page.get(ValueLayout.JAVA_BYTE, at + 4L * ((long) row / 4 * columns + c) + row % 4);
                out[to + row * stride + c] = unsigned ? Byte.toUnsignedInt(level) - 128 : level;
            }
        }
    }

    /** out[c] = the sum of x[row] * matrix[row * columns + c]. Rows and columns are multiples of 32. */
    default void multiply(float[] x, float[] matrix, int rows, int columns, float[] out) {
        Arrays.fill(out, 0, columns, 0);
        for (int row = 0; row < rows; row++) {
            for (int c = 0; c < columns; c++) {
                out[c] += x[row] * matrix[row * columns + c];
            }
        }
    }

    /** x times as many values of y from at on, in the order of {@link SumOrder}. The lanes are scratch space. */
    default float dot(float[] x, float[] y, int at, int size, float[] lanes) {
        Arrays.fill(lanes, 0);
        for (int c = 0; c < size; c++) {
            lanes[c % SumOrder.LANES] = Math.fma(x[c], y[at + c], lanes[c % SumOrder.LANES]);
        }
        return SumOrder.tree(lanes, 0);
    }
}
