package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.FLOAT;
import static shoal.bridge.kernel.vector.Lanes.FLOATS;
import static shoal.bridge.kernel.vector.Lanes.INT;
import static shoal.bridge.kernel.vector.Lanes.INTS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;
import static shoal.bridge.kernel.vector.Lanes.WIDTH;

import java.util.Arrays;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.kernel.ActivationScale;
import shoal.bridge.kernel.Exponential;
import shoal.bridge.kernel.host.ComputePool;
import shoal.bridge.kernel.host.HostBuffer;

/**
 * Activations as {@link Panel panels} read them, in the room of their buffer: tiles of {@link #TOKENS} rows, and of each tile one record
 * per block of 32 columns. A record has the levels, token beside token: F32 and column after column, or in 16 bits and two neighbouring
 * columns in 32. Then, each for all tokens and as F32, come the {@link #SCALES}, the {@link #SUMS} of levels times the scale, and sums of
 * levels over the {@link #LOW} and the {@link #HIGH} half of the block.
 */
enum Tiles {
    SINGLE(1),
    PAIRED(2);

    static final int TOKENS = 8;

    /** Bytes from one column, or pair of columns, to the next, and of each of the parts after the levels. */
    static final int STEP = TOKENS * Float.BYTES;

    // Where parts begin, in bytes after the levels.
    static final int SCALES = 0;
    static final int SUMS = STEP;
    static final int LOW = 2 * STEP;
    static final int HIGH = 3 * STEP;

    private static final int ROUND_BITS = Float.floatToRawIntBits(Exponential.ROUND);

    /** Of a record's levels. */
    final int levelBytes;

    final int recordBytes;

    Tiles(int columns) {
        levelBytes = HostBuffer.BLOCK / columns * STEP;
        recordBytes = levelBytes + 4 * STEP;
    }

    /** Quantises the first rows, as {@link HostBuffer#quantise} does, and lays them out, unless they are already. The last row fills up its tile. */
    void lay(HostBuffer x, int tokens, ActivationScale scale, ComputePool pool, int pieces) {
        if (x.packedRows(this) >= tokens) {
            return;
        }
        int parts = x.width() / HostBuffer.BLOCK;
        int blocks = Math.ceilDiv(tokens, TOKENS) * parts;
        long first = x.room((long) blocks * recordBytes).address();
        pool.ranges(blocks, pieces, (from, to) -> {
            int[] levels = new int[HostBuffer.BLOCK];
            for (int block = from; block < to; block++) {
                for (int i = 0; i < TOKENS; i++) {
                    int token = Math.min(block / parts * TOKENS + i, tokens - 1);
                    int start = token * x.width() + block % parts * HostBuffer.BLOCK;
                    long at = first + (long) block * recordBytes + (long) i * Float.BYTES;
                    float found = quantise(x.values(), start, scale, levels);
                    layLevels(levels, at);
                    laySums(levels, found, at + levelBytes);
                }
            }
        });
        x.packed(this, tokens);
    }

    /** Where the first record of a tile is. The buffer is to stay reachable. */
    long address(HostBuffer x, int tile) {
        int parts = x.width() / HostBuffer.BLOCK;
        return x.room(0).address() + (long) tile * parts * recordBytes;
    }

    /** @return the scale */
    private static float quantise(float[] values, int from, ActivationScale scale, int[] levels) {
        // Without the sign, floats order as their bits do, which compare faster.
        IntVector bits = IntVector.zero(INTS);
        for (int i = 0; i < HostBuffer.BLOCK; i += WIDTH) {
            bits = FloatVector.fromArray(FLOATS, values, from + i)
                    .reinterpretAsInts()
                    .and(Integer.MAX_VALUE)
                    .max(bits);
        }
        float greatest = Float.intBitsToFloat(bits.reduceLanes(VectorOperators.MAX));
        float top = greatest < HostBuffer.TINY ? 0 : scale.top(greatest);
        if (top == 0 || !Float.isFinite(top)) {
            Arrays.fill(levels, 0);
            return top;
        }
        float inverse = 127f / top;
        for (int i = 0; i < HostBuffer.BLOCK; i += WIDTH) {
            // The level is in the lowest bits of the sum.
            FloatVector.fromArray(FLOATS, values, from + i)
                    .mul(inverse)
                    .add(Exponential.ROUND)
                    .reinterpretAsInts()
                    .sub(ROUND_BITS)
                    .intoArray(levels, i);
        }
        return top / 127f;
    }

    private void layLevels(int[] levels, long to) {
        if (this == SINGLE) {
            for (int i = 0; i < HostBuffer.BLOCK; i++) {
                MEMORY.set(FLOAT, (to + (long) i * STEP) & ADDRESS, levels[i]);
            }
        } else {
            for (int i = 0; i < HostBuffer.BLOCK / 2; i++) {
                int pair = levels[2 * i] & 0xffff | levels[2 * i + 1] << 16;
                MEMORY.set(INT, (to + (long) i * STEP) & ADDRESS, pair);
            }
        }
    }

    private static void laySums(int[] levels, float scale, long to) {
        int low = 0;
        int high = 0;
        for (int i = 0; i < HostBuffer.BLOCK / 2; i++) {
            low += levels[i];
            high += levels[HostBuffer.BLOCK / 2 + i];
        }
        MEMORY.set(FLOAT, to + SCALES, scale);
        MEMORY.set(FLOAT, to + SUMS, (low + high) * scale);
        MEMORY.set(FLOAT, to + LOW, low);
        MEMORY.set(FLOAT, to + HIGH, high);
    }
}
