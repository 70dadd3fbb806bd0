package shoal.bridge.kernel.host;

import java.util.List;
import java.util.Set;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.Int8Page;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.group.Packing;
import shoal.codec.gguf.GgmlType;

/**
 * The inner loops that CPU kernels differ in. All add in the order of {@link shoal.bridge.kernel.ReductionOrder}; all
 * implementations are stateless.
 */
public interface HostOperations {
    Set<GgmlType> types();

    /**
     * Makes x ready for {@link #multiply} by w, in up to pieces pieces over the pool, before any thread multiplies.
     * Usually that quantises x if w is quantised.
     */
    default void prepare(HostWeights w, HostBuffer x, int tokens, ComputePool pool, int pieces) {
        if (w.type().blockValues() > 1) {
            x.scaleFor(w.type());
            x.quantise(tokens, pool, pieces);
        }
    }

    /** Whether activations that were {@link #prepare}d for weights of one type serve the other type too. */
    default boolean preparesAlike(GgmlType one, GgmlType other) {
        return one == other;
    }

    /** The same for one batch, which may be prepared alike where not all are. */
    default boolean preparesAlike(GgmlType one, GgmlType other, int columns, int tokens) {
        return preparesAlike(one, other);
    }

    /**
     * out[t * outStride + outColumn + r] = row firstRow + r of w times row t of x, for r below rowCount and t below
     * tokens. It reads x quantised if w is. Many threads may call it at once, on disjoint rows.
     */
    void multiply(
            HostWeights w,
            int firstRow,
            int rowCount,
            HostBuffer x,
            int tokens,
            float[] out,
            int outStride,
            int outColumn);

    /** One row of w as F32, exactly as ggml's to_float makes it. */
    void dequantiseRow(HostWeights w, int row, float[] out, int outOffset);

    /** The sum of size values from offset on. */
    float sum(float[] values, int offset, int size);

    /** The sum of squares of size values from offset on. */
    float sumOfSquares(float[] values, int offset, int size);

    /**
     * Per query of the block: out = sum over the positions it sees of the softmax of their scores times value. Many
     * threads may call it at once, on blocks whose results do not overlap.
     */
    void attend(AttentionBlock block);

    /** Stores one position's keys and values of some heads in a page of an int8 cache. */
    default void store(Int8Page.Row row) {
        Int8Page.store(row);
    }

    /** Whether {@link #attendTogether} takes heads of this size, and lets several threads share each block. */
    default boolean dividesAttention(int headSize) {
        return false;
    }

    default void attendTogether(List<AttentionBlock> blocks, ComputePool pool) {
        pool.run(blocks.size(), i -> attend(blocks.get(i)));
    }

    /** gate[i] = gating of gate[i] and up[i], for i of from..to-1. */
    void gate(float[] gate, float[] up, Op.Gating gating, int from, int to);

    /** Maps rows of out from at on. x has as many rows and y has one; both must be long enough even if the function ignores them. */
    default void map(
            ElementMap function,
            float a,
            float b,
            float[] x,
            int xAt,
            float[] y,
            int yAt,
            float[] out,
            int at,
            int width,
            int rows) {
        for (int row = 0; row < rows; row++) {
            int from = xAt + row * width;
            float factor = function == ElementMap.RMS_NORM
                    ? 1f / (float) Math.sqrt(sumOfSquares(x, from, width) / width + a)
                    : a;
            PlainLoops.map(function, factor, b, x, from, y, yAt, out, at + row * width, width);
        }
    }

    /** Maps values from..to-1 by a function that reads neither x nor y. */
    default void map(ElementMap function, float a, float b, float[] values, int from, int to) {
        map(function, a, b, values, from, values, from, values, from, to - from, 1);
    }

    default void addScaled(float factor, float[] term, int from, float[] sum, int at, int count) {
        map(ElementMap.ADD_SCALED, factor, 0, term, from, term, from, sum, at, count, 1);
    }

    /** As {@link Packing#pack}. */
    default void pack(float[] values, int from, int blocks, ActivationScale scale, byte[] out, int at) {
        Packing.pack(values, from, blocks, scale, out, at);
    }

    /** As {@link Packing#unpack}. */
    default void unpack(byte[] in, int at, int blocks, ActivationScale scale, float[] values, int from) {
        Packing.unpack(in, at, blocks, scale, values, from);
    }

    /** Sums over a key are made in rising order, by fused multiply-add. */
    default void recur(RecurrenceBlock block) {
        PlainLoops.recur(block);
    }

    /** scores[h * rows.count() + r] = query h times size values of row r from a column on. The queries follow each other from at on. */
    default void scoreRows(CachedRows rows, int column, int size, float[] queries, int at, int heads, float[] scores) {
        PlainLoops.scoreRows(rows, column, size, queries, at, heads, scores);
    }

    /** out[at + h * size + c] = the sum, in the order of the rows, of shares[h * rows.count() + r] times value column + c of row r. */
    default void sumRows(CachedRows rows, int column, int size, float[] shares, int heads, float[] out, int at) {
        PlainLoops.sumRows(rows, column, size, shares, heads, out, at);
    }
}
