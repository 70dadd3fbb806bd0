package shoal.bridge.kernel.scalar;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.List;
import shoal.codec.gguf.GgmlType;

/**
 * The types whose values are entries of a codebook (ggml-common.h, block_iq1_s to block_iq3_s). A block of 256 has 8 parts of 4 groups of
 * 8 values. A group is one entry, or two in IQ3, and has sign bits, except in IQ1. Where only 7 sign bits are stored, the eighth makes
 * their count even. An inner scale s means 2 s + 1. After the F16 scale a block holds:
 *
 * <ul>
 *   <li>IQ2_XXS: for each part 4 indices, then a word of 4 × 7 sign bits and a 4-bit scale.
 *   <li>IQ2_XS: 32 shorts of a 9-bit index and 7 sign bits; a 4-bit scale for each half of a part.
 *   <li>IQ2_S: 32 indices; 32 bytes of signs; 2 more bits of each index; scales as in IQ2_XS.
 *   <li>IQ3_XXS: 64 indices; for each part a word as in IQ2_XXS.
 *   <li>IQ3_S: 64 indices; 1 more bit of each; 32 bytes of signs; a 4-bit scale for each part.
 *   <li>IQ1_S: 32 indices; for each part a short of 4 × 3 more bits, a 3-bit scale, and the sign of a shift by 1/8.
 *   <li>IQ1_M: 32 indices; 3 more bits and the shift's sign for each; 4 shorts of four 3-bit scales, one for each half of a part. The
 *       F16 scale does not come first: it is spread over the top four bits of these shorts.
 * </ul>
 */
public record CodedBlocks(GgmlType type) implements Dequantizer.Blocks {
    public static final List<GgmlType> TYPES = List.of(
            GgmlType.IQ3_S,
            GgmlType.IQ3_XXS,
            GgmlType.IQ2_S,
            GgmlType.IQ2_XS,
            GgmlType.IQ2_XXS,
            GgmlType.IQ1_M,
            GgmlType.IQ1_S);

    /** Values of a group. */
    public static final int GROUP = 8;

    private static final int IQ1_M_SCALES = 48;

    public CodedBlocks {
        if (!TYPES.contains(type)) {
            throw new IllegalArgumentException(type + " has no codebook");
        }
    }

    @Override
    public float unpack(MemorySegment bytes, long blockOffset, int index, int[] levels) {
        byte[] book = codebook().levels;
        for (int group = 0; group < 4; group++) {
            int code = code(bytes, blockOffset, 4 * index + group);
            int factor = halfScale(bytes, blockOffset, 2 * index + group / 2);
            for (int i = 0; i < GROUP; i++) {
                int level = book[4 * (i < 4 ? firstFour(code) : secondFour(code)) + i % 4];
                levels[GROUP * group + i] = (1 - 2 * (signs(code) >> i & 1)) * factor * level;
            }
        }
        return scale(bytes, blockOffset, index);
    }

    /** A copy of the codebook's levels, entry after entry. */
    public byte[] levels() {
        return codebook().levels.clone();
    }

    /** Which run of four of {@link #levels} a group's first four values are. */
    public static int firstFour(int code) {
        return code >>> 19;
    }

    /** The same for its last four values. */
    public static int secondFour(int code) {
        return firstFour(code) ^ code >> 8 & 511;
    }

    /** Bit i says that value i of the group is negated. */
    public static int signs(int code) {
        return code & 255;
    }

    /** Group 0..31 of a block, to be read by {@link #firstFour}, {@link #secondFour} and {@link #signs}. */
    public int code(MemorySegment bytes, long block, int group) {
        int part = group >> 2;
        int within = group & 3;
        return switch (type) {
            case IQ2_XXS ->
                oneEntry(
                        byteAt(bytes, block + 2 + 8 * part + within),
                        withParity(bytes.get(INT, block + 6 + 8 * part) >> 7 * within));
            case IQ2_XS -> {
                int both = bytes.get(SHORT, block + 2 + 2 * group);
                yield oneEntry(both & 511, withParity(both >> 9));
            }
            case IQ2_S ->
                oneEntry(
                        byteAt(bytes, block + 2 + group) | (byteAt(bytes, block + 66 + part) >> 2 * within & 3) << 8,
                        byteAt(bytes, block + 34 + group));
            case IQ3_XXS -> {
                int low = bytes.get(SHORT, block + 2 + 2 * group);
                yield twoRuns(
                        low & 255, low >> 8 & 255, withParity(bytes.get(INT, block + 66 + 4 * part) >> 7 * within));
            }
            case IQ3_S -> {
                int low = bytes.get(SHORT, block + 2 + 2 * group);
                int high = byteAt(bytes, block + 66 + part) >> 2 * within;
                yield twoRuns(
                        low & 255 | (high & 1) << 8,
                        low >> 8 & 255 | (high & 2) << 7,
                        byteAt(bytes, block + 74 + group));
            }
            case IQ1_S -> {
                int high = bytes.get(SHORT, block + 34 + 2 * part);
                yield oneEntry(byteAt(bytes, block + 2 + group) | (high >> 3 * within & 7 | high >> 12 & 8) << 8, 0);
            }
            default -> oneEntry(byteAt(bytes, block + group) | nibbleAt(bytes, block + 32, group) << 8, 0);
        };
    }

    /** Whether the halves of a part have scales of their own. */
    public boolean scalesHalves() {
        return type == GgmlType.IQ2_XS || type == GgmlType.IQ2_S || type == GgmlType.IQ1_M;
    }

    /** The integer scale of half 0..15 of a block; 1 unless {@link #scalesHalves}. */
    public int halfScale(MemorySegment bytes, long block, int half) {
        return switch (type) {
            case IQ2_XS -> odd(nibbleAt(bytes, block + 66, half));
            case IQ2_S -> odd(nibbleAt(bytes, block + 74, half));
            case IQ1_M -> odd(bytes.get(SHORT, block + IQ1_M_SCALES + 2 * (half >> 2)) >> 3 * (half & 3) & 7);
            default -> 1;
        };
    }

    /** What the levels of part 0..7 are multiplied by. No product here is rounded. */
    public float scale(MemorySegment bytes, long block, int part) {
        float outer = Float.float16ToFloat(outerScale(bytes, block));
        return switch (type) {
            case IQ2_XXS -> outer / 8 * odd(byteAt(bytes, block + 9 + 8 * part) >> 4);
            case IQ3_XXS -> outer / 2 * odd(byteAt(bytes, block + 69 + 4 * part) >> 4);
            case IQ3_S -> outer * odd(nibbleAt(bytes, block + 106, part));
            case IQ1_S -> outer / 8 * odd(byteAt(bytes, block + 35 + 2 * part) >> 4 & 7);
            default -> outer / 8;
        };
    }

    private short outerScale(MemorySegment bytes, long block) {
        if (type != GgmlType.IQ1_M) {
            return bytes.get(SHORT, block);
        }
        int low = bytes.get(INT, block + IQ1_M_SCALES);
        int high = bytes.get(INT, block + IQ1_M_SCALES + 4);
        return (short) (low >> 12 & 0xf | low >> 24 & 0xf0 | high >> 4 & 0xf00 | high >> 16 & 0xf000);
    }

    /** Writes the bits of a block's F16 scale. */
    public void setOuterScale(MemorySegment bytes, long block, short half) {
        if (type != GgmlType.IQ1_M) {
            bytes.set(SHORT, block, half);
            return;
        }
        for (int i = 0; i < 4; i++) {
            long at = block + IQ1_M_SCALES + 2 * i;
            bytes.set(SHORT, at, (short) (bytes.get(SHORT, at) & 0xfff | half >> 4 * i << 12));
        }
    }

    private Codebook codebook() {
        return switch (type) {
            case IQ2_XXS -> Codebook.IQ2_XXS;
            case IQ2_XS -> Codebook.IQ2_XS;
            case IQ2_S -> Codebook.IQ2_S;
            case IQ3_XXS -> Codebook.IQ3_XXS;
            case IQ3_S -> Codebook.IQ3_S;
            default -> Codebook.IQ1;
        };
    }

    private static int oneEntry(int index, int signs) {
        return twoRuns(2 * index, 2 * index + 1, signs);
    }

    /** Two runs of 13 bits would not fit beside the signs, but they differ only in their lowest 9. */
    private static int twoRuns(int first, int second, int signs) {
        return first << 19 | (first ^ second) << 8 | signs;
    }

    private static int withParity(int bits) {
        return bits & 127 | (Integer.bitCount(bits & 127) & 1) << 7;
    }

    private static int odd(int scale) {
        return 2 * scale + 1;
    }

    private static int byteAt(MemorySegment bytes, long at) {
        return bytes.get(ValueLayout.JAVA_BYTE, at) & 255;
    }

    private static int nibbleAt(MemorySegment bytes, long from, int index) {
        return byteAt(bytes, from + (index >> 1)) >> 4 * (index & 1) & 15;
    }
}
