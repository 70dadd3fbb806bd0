package shoal.bridge.kernel;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteOrder;

/**
 * One head's keys or values in a page of an int8 cache (docs/adr/0074). With a head of size S, both begin with 16 S levels, in groups of the
 * four that one instruction multiplies and adds.
 *
 * <ul>
 *   <li>Keys: levels + 128 as (S / 4, 16 positions, 4 columns); for each position its multiple of the anchor and its scale, both BF16;
 *       the anchor's S levels. The {@link #rotate}d key is multiple * anchor + scale * levels.
 *   <li>Values: levels as (4, S columns, 4 positions); for each position its scale in F32; S zeros.
 * </ul>
 *
 * <p>The anchor is the direction of the page's first key, which must therefore be stored first. It takes out what neighbouring keys have in
 * common, such as a large bias.
 */
public final class Int8Page {
    /** Up to this size, a sum of products of levels is exact in F32. */
    public static final int LARGEST_HEAD = 1024;

    /** A row that reaches no further is scaled as if it did, so that the inverse of its scale is finite. */
    private static final float LEAST_REACH = 1e-30f;

    private static final int PAGE = CacheShape.PAGE_POSITIONS;
    private static final float LEVELS = 127;
    private static final int BF16_BITS = 0xffff_0000;
    private static final ValueLayout.OfInt INT = ValueLayout.JAVA_INT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);
    private static final ValueLayout.OfByte BYTE = ValueLayout.JAVA_BYTE;
    private static final ThreadLocal<float[][]> ROWS = ThreadLocal.withInitial(() -> new float[2][LARGEST_HEAD]);

    private Int8Page() {}

    public static boolean fits(int size) {
        return size % CacheType.BLOCK == 0 && size <= LARGEST_HEAD;
    }

    /** Bytes that one key, or one value, takes. */
    public static long headBytes(int size) {
        return (long) size + Integer.BYTES + size / PAGE;
    }

    /**
     * One position's keys and values of neighbouring heads, and their place in a page.
     *
     * @param keysAt where the first head's keys begin in the page
     * @param from where the first head begins in both arrays
     */
    public record Row(
            MemorySegment page,
            long keysAt,
            long valuesAt,
            int slot,
            float[] keys,
            float[] values,
            int from,
            int heads,
            int size) {}

    /** This defines the bits, and store_int8.h follows it. */
    public static void store(Row row) {
        for (int head = 0; head < row.heads; head++) {
            long at = head * headBytes(row.size) * PAGE;
            int from = row.from + head * row.size;
            storeKey(row.page, row.keysAt + at, row.slot, row.keys, from, row.size);
            storeValue(row.page, row.valuesAt + at, row.slot, row.values, from, row.size);
        }
    }

    /** @param at where the head's keys begin in the page */
    public static void storeKey(MemorySegment page, long at, int slot, float[] keys, int from, int size) {
        float[][] rows = ROWS.get();
        float[] key = rows[0];
        float[] anchor = rows[1];
        rotate(keys, from, size, key, anchor);
        if (slot == 0) {
            float inverse = LEVELS / reach(key, 0, size);
            for (int c = 0; c < size; c++) {
                page.set(BYTE, anchorAt(at, size) + c, (byte) level(key[c], inverse));
            }
        }
        loadAnchor(page, at, size, anchor, 0);
        float product = 0;
        float square = 0;
        for (int c = 0; c < size; c += 2) {
            product += key[c] * anchor[c] + key[c + 1] * anchor[c + 1];
            square += anchor[c] * anchor[c] + anchor[c + 1] * anchor[c + 1];
        }
        int multiple = (Float.floatToIntBits(product / Math.max(1, square)) + 0x8000) & BF16_BITS;
        float less = -Float.intBitsToFloat(multiple);
        for (int c = 0; c < size; c++) {
            key[c] = Math.fma(anchor[c], less, key[c]);
        }
        // The scale is rounded up, so that no level passes 127.
        int scale = (Float.floatToIntBits(reach(key, 0, size) / LEVELS) + 0xffff) & BF16_BITS;
        page.set(INT, factorsAt(at, size, slot), scale | (multiple >>> 16));
        float inverse = 1 / Float.intBitsToFloat(scale);
        for (int c = 0; c < size; c += 4) {
            int four = level(key[c], inverse)
                    + (level(key[c + 1], inverse) << 8)
                    + (level(key[c + 2], inverse) << 16)
                    + (level(key[c + 3], inverse) << 24);
            page.set(INT, keyAt(at, slot, c), four + 0x8080_8080);
        }
    }

    /** @param at where the head's values begin in the page */
    public static void storeValue(MemorySegment page, long at, int slot, float[] values, int from, int size) {
        float reach = reach(values, from, size);
        float inverse = LEVELS / reach;
        page.set(INT, factorsAt(at, size, slot), Float.floatToIntBits(reach / LEVELS));
        for (int c = 0; c < size; c++) {
            page.set(BYTE, valueAt(at, size, slot, c), (byte) level(values[from + c], inverse));
        }
        for (int c = 0; c < size && slot == 0; c += Integer.BYTES) {
            page.set(INT, anchorAt(at, size) + c, 0);
        }
    }

    /** The key that was stored, but for rounding. */
    public static float[] key(MemorySegment page, long at, int slot, int size) {
        var key = new float[size];
        loadAnchor(page, at, size, key, 0);
        int factors = factors(page, at, size, slot);
        for (int c = 0; c < size; c++) {
            key[c] = multiple(factors) * key[c]
                    + keyScale(factors) * (Byte.toUnsignedInt(page.get(BYTE, keyAt(at, slot, c))) - 128);
        }
        float[] rotated = ROWS.get()[0];
        for (int left = Integer.numberOfTrailingZeros(size); left > 0; left--) {
            System.arraycopy(key, 0, rotated, 0, size);
            for (int i = 0; i < size / 2; i++) {
                key[2 * i] = (rotated[i] + rotated[size / 2 + i]) / 2;
                key[2 * i + 1] = (rotated[i] - rotated[size / 2 + i]) / 2;
            }
        }
        return key;
    }

    public static float value(MemorySegment page, long at, int slot, int size, int column) {
        return valueScale(page, at, size, slot) * page.get(BYTE, valueAt(at, size, slot, column));
    }

    /** Zeroes the positions from used on. */
    public static void clear(MemorySegment page, long keys, long values, int used, int size) {
        for (int slot = used; slot < PAGE; slot++) {
            page.set(INT, factorsAt(keys, size, slot), 0);
            page.set(INT, factorsAt(values, size, slot), 0);
            for (int c = 0; c < size; c++) {
                page.set(BYTE, keyAt(keys, slot, c), (byte) 0);
                page.set(BYTE, valueAt(values, size, slot, c), (byte) 0);
            }
        }
    }

    /**
     * A Walsh-Hadamard transform, which spreads a few large columns over all. It multiplies dot products by the greatest power of two that
     * divides the size.
     */
    public static void rotate(float[] in, int from, int size, float[] out, float[] scratch) {
        for (int left = Integer.numberOfTrailingZeros(size); left > 0; left--) {
            float[] to = left % 2 == 1 ? out : scratch;
            for (int i = 0; i < size / 2; i++) {
                float even = in[from + 2 * i];
                float odd = in[from + 2 * i + 1];
                to[i] = even + odd;
                to[size / 2 + i] = even - odd;
            }
            in = to;
            from = 0;
        }
    }

    /** The greatest magnitude. Bits are compared, which is faster, and lets what is no number win. */
    public static float reach(float[] values, int from, int size) {
        int most = Float.floatToRawIntBits(LEAST_REACH);
        for (int i = from; i < from + size; i++) {
            most = Math.max(most, Float.floatToRawIntBits(values[i]) & Integer.MAX_VALUE);
        }
        return Float.intBitsToFloat(most);
    }

    /** The integer nearest to the product, ties to even. */
    public static int level(float value, float inverse) {
        return Float.floatToRawIntBits(Math.fma(value, inverse, Exponential.ROUND))
                - Float.floatToRawIntBits(Exponential.ROUND);
    }

    public static void loadAnchor(MemorySegment page, long at, int size, float[] out, int to) {
        for (int c = 0; c < size; c++) {
            out[to + c] = page.get(BYTE, anchorAt(at, size) + c);
        }
    }

    public static int factors(MemorySegment page, long at, int size, int slot) {
        return page.get(INT, factorsAt(at, size, slot));
    }

    public static float multiple(int factors) {
        return Float.intBitsToFloat(factors << 16);
    }

    public static float keyScale(int factors) {
        return Float.intBitsToFloat(factors & BF16_BITS);
    }

    public static float valueScale(MemorySegment page, long at, int size, int slot) {
        return Float.intBitsToFloat(factors(page, at, size, slot));
    }

    private static long keyAt(long at, int slot, int column) {
        return at + (long) PAGE * (column & -4) + 4L * slot + (column & 3);
    }

    private static long valueAt(long at, int size, int slot, int column) {
        return at + (long) size * (slot & -4) + (slot & 3) + 4L * column;
    }

    private static long factorsAt(long at, int size, int slot) {
        return at + (long) PAGE * size + (long) Integer.BYTES * slot;
    }

    private static long anchorAt(long at, int size) {
        return factorsAt(at, size, PAGE);
    }
}
