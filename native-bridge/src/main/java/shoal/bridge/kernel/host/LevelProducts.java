package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.ReductionOrder;

/** The inner loops of {@link Int8Attention}. Java has no dot product of bytes, so levels are multiplied as floats, which hold each sum exactly. */
public interface LevelProducts {
    /** Positions whose weights share a scale. */
    int RUN = 4 * CacheShape.PAGE_POSITIONS;

    /** Queries that meet a run at once, so that each of its levels is loaded once for all of them. */
    int TOGETHER = 4;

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

    /** The same for {@link #TOGETHER} vectors. */
    default void multiply(float[][] x, float[] matrix, int rows, int columns, float[][] out) {
        for (int i = 0; i < TOGETHER; i++) {
            multiply(x[i], matrix, rows, columns, out[i]);
        }
    }

    /** Turns the products of a query's and a page's levels, from at on, into scores. */
    default void score(float[] products, int at, float scale, float[] scales, float ofAnchor, float[] multiples) {
        for (int p = at; p < at + CacheShape.PAGE_POSITIONS; p++) {
            products[p] = Math.fma(products[p] * scale, scales[p], multiples[p] * ofAnchor);
        }
    }

    default float highest(float[] scores, int from, int to) {
        float highest = Float.NEGATIVE_INFINITY;
        for (int p = from; p < to; p++) {
            highest = Math.max(highest, scores[p]);
        }
        return highest;
    }

    /** Replaces a run's scores by their shares times the scales, and by 0 outside from..to-1. The shares are added to the totals. */
    default void weigh(float[] scores, int from, int to, float reference, float[] scales, float[] totals) {
        Arrays.fill(scores, 0, from, 0);
        Arrays.fill(scores, to, RUN, 0);
        for (int p = from; p < to; p++) {
            float share = PowerOfTwo.of(scores[p] - reference);
            totals[p % ReductionOrder.LANES] += share;
            scores[p] = share * scales[p];
        }
    }

    /** Replaces a run's weights by their {@link Int8Page#level}s. */
    default void quantise(float[] weights, float inverse) {
        for (int p = 0; p < RUN; p++) {
            weights[p] = (float) Int8Page.level(weights[p], inverse);
        }
    }

    /** x times as many values of y from at on, in the order of {@link ReductionOrder}. The lanes are scratch space. */
    default float dot(float[] x, float[] y, int at, int size, float[] lanes) {
        Arrays.fill(lanes, 0);
        for (int c = 0; c < size; c++) {
            lanes[c % ReductionOrder.LANES] = Math.fma(x[c], y[at + c], lanes[c % ReductionOrder.LANES]);
        }
        return ReductionOrder.tree(lanes, 0);
    }
}
