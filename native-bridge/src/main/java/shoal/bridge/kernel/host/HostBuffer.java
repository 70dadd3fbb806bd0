package shoal.bridge.kernel.host;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.jspecify.annotations.Nullable;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.Exponential;
import shoal.codec.gguf.GgmlType;

/**
 * Activations: rows of width F32 values, and on demand the same rows quantised to 8 bits as
 * {@link shoal.bridge.kernel.Kernels} says. The buffer only grows.
 */
public final class HostBuffer {
    /** Values that share a scale. */
    public static final int BLOCK = 32;

    /** Blocks without a greater magnitude become zeros. */
    public static final float TINY = 1e-30f;

    private final int width;
    private float[] values = new float[0];
    private byte[] levels8 = new byte[0];
    private short[] levels16 = new short[0];
    private float[] scales = new float[0];
    private int[] levelSums = new int[0];
    private int quantisedRows;
    private MemorySegment room = MemorySegment.NULL;
    private @Nullable Object layout;
    private int packedRows;
    private ActivationScale scale = ActivationScale.EXACT;

    public HostBuffer(int width) {
        this.width = width;
    }

    /** Rows of that width with given values. */
    public static HostBuffer of(int width, float[] values) {
        HostBuffer buffer = new HostBuffer(width);
        buffer.values = values;
        return buffer;
    }

    public int width() {
        return width;
    }

    /** Makes room for this many rows, discarding their values and their quantised form. */
    float[] overwrite(int rows) {
        forgetQuantised();
        int size = Math.multiplyExact(rows, width);
        if (values.length < size) {
            values = new float[size];
        }
        return values;
    }

    /** The rows, to be changed in place. */
    float[] change() {
        forgetQuantised();
        return values;
    }

    private void forgetQuantised() {
        quantisedRows = 0;
        packedRows = 0;
    }

    /** Sets the weight type that the rows are quantised for next. A form with another kind of scale is discarded. */
    public ActivationScale scaleFor(GgmlType weights) {
        ActivationScale wanted = ActivationScale.of(weights);
        if (wanted != scale) {
            forgetQuantised();
            scale = wanted;
        }
        return scale;
    }

    /** Row-major (rows, width). */
    public float[] values() {
        return values;
    }

    /** -127..127, laid out as {@link #values}. Valid after {@link #quantise}. */
    public byte[] levels8() {
        return levels8;
    }

    /** The same in 16 bits, for kernels that multiply there. */
    public short[] levels16() {
        return levels16;
    }

    /** One per 32 values, row after row. Valid after {@link #quantise}. */
    public float[] scales() {
        return scales;
    }

    /** The sum of the levels of each 32 values, row after row. Valid after {@link #quantise}. */
    public int[] levelSums() {
        return levelSums;
    }

    /**
     * Returns this many off-heap bytes, aligned to 64, where operations keep these rows in their own layout
     * ({@link #packed}). The buffer owns them, and growing discards their content.
     */
    public MemorySegment room(long bytes) {
        if (room.byteSize() < bytes) {
            room = Arena.ofAuto().allocate(bytes, 64);
            packedRows = 0;
        }
        return room;
    }

    /** Records that the off-heap room holds this many rows in the layout that the object identifies. */
    public void packed(Object layout, int rows) {
        this.layout = layout;
        packedRows = rows;
    }

    /** How many rows the room holds in that layout: 0 once the values have changed, or the room was put to another use. */
    public int packedRows(Object layout) {
        return layout.equals(this.layout) ? packedRows : 0;
    }

    /** Fills levels, scales and sums of the first rows, unless they are there already. Width is a multiple of 32. */
    public void quantise(int rows, ComputePool pool, int pieces) {
        if (rows <= quantisedRows) {
            return;
        }
        int size = Math.multiplyExact(rows, width);
        if (levels8.length < size) {
            levels8 = new byte[size];
            levels16 = new short[size];
            scales = new float[size / BLOCK];
            levelSums = new int[size / BLOCK];
        }
        pool.ranges(size / BLOCK, pieces, this::quantiseBlocks);
        quantisedRows = rows;
    }

    private void quantiseBlocks(int first, int end) {
        for (int block = first; block < end; block++) {
            int start = block * BLOCK;
            scales[block] = quantiseBlock(start);
            int sum = 0;
            for (int i = start; i < start + BLOCK; i++) {
                sum += levels8[i];
                levels16[i] = levels8[i];
            }
            levelSums[block] = sum;
        }
    }

    /**
     * Returns a block's largest magnitude, or NaN. Without the sign, floats order as their bits do, which compare
     * faster.
     */
    private static float magnitude(float[] values, int offset) {
        int a = 0;
        int b = 0;
        for (int i = offset; i < offset + BLOCK; i += 2) {
            a = Math.max(a, Float.floatToRawIntBits(values[i]) & Integer.MAX_VALUE);
            b = Math.max(b, Float.floatToRawIntBits(values[i + 1]) & Integer.MAX_VALUE);
        }
        return Float.intBitsToFloat(Math.max(a, b));
    }

    private float quantiseBlock(int offset) {
        float max = magnitude(values, offset);
        if (max < TINY) {
            java.util.Arrays.fill(levels8, offset, offset + BLOCK, (byte) 0);
            return 0;
        }
        float top = scale.top(max);
        float inverse = 127f / top;
        for (int i = 0; i < BLOCK; i++) {
            levels8[offset + i] = (byte) ((values[offset + i] * inverse + Exponential.ROUND) - Exponential.ROUND);
        }
        return top / 127f;
    }
}
