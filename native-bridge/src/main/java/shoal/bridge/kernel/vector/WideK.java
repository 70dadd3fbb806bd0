package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.AND;
import static jdk.incubator.vector.VectorOperators.ASHR;
import static jdk.incubator.vector.VectorOperators.I2F;
import static jdk.incubator.vector.VectorOperators.LSHL;
import static jdk.incubator.vector.VectorOperators.LSHR;
import static jdk.incubator.vector.VectorOperators.OR;
import static jdk.incubator.vector.VectorOperators.ROL;
import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;

import java.util.function.IntUnaryOperator;
import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorSpecies;

/**
 * The decode loop for Q4_K and Q5_K, whose blocks begin with two F16 and 12 bytes of scales and factors
 * ({@link shoal.bridge.kernel.scalar.Q4_K}). A loop over levels leaves per block 32 sums of 16 bits, and these 16 bytes
 * as they are.
 *
 * <p>Two parts share each byte, and a vector of 64 such bytes has four. So there are four vectors of products for a
 * block, each with two parts of which one is two behind the other. They are folded to one.
 */
abstract class WideK extends WideRows {
    static final int HEADER_BYTES = 16;
    static final VectorSpecies<Short> HEADER = ShortVector.SPECIES_128;

    /** Per two parts two vectors: x and y - 256 x. */
    private static final int OTHER_BYTES = PIECE * VECTOR_BYTES;

    // The last fold: it also brings blocks to the order of block().
    static final ShortVector LAST_EVEN = select(WideK::last, 0, LANES);
    static final ShortVector LAST_ODD = select(lane -> last(lane) + 2, 0, LANES);

    // What each lane of 16 bits takes of two headers for the scale of a part, or in odd lanes for the factor of its
    // constant. Factor i,
    // and scale i from 4 on, have their lower bits in byte i + 4 of the 12; their upper ones, if they lie elsewhere,
    // are 4 bytes before,
    // or 8.
    private static final ShortVector LOWER = header(part -> (part < 4 ? 2 : 4) + part / 2, part -> 4 + part / 2);
    private static final ShortVector UPPER = header(part -> part / 2, part -> 2 + part / 2);
    private static final ShortVector LOWER_SHIFT = parts(part -> part % 2 * 8, part -> part % 2 * 8 + part / 4 * 4);
    private static final ShortVector UPPER_SHIFT = parts(part -> part % 2 * 8 + 2, part -> part % 2 * 8 + 2);
    private static final ShortVector LOWER_BITS = parts(part -> part < 4 ? 0x3f : 0x0f, part -> part < 4 ? 0x3f : 0x0f);
    private static final ShortVector UPPER_BITS = parts(part -> part < 4 ? 0 : 0x30, part -> part < 4 ? 0 : 0x30);

    // What blocks have in common: both scales, both constants, repeated; and how these come to all lanes.
    private static final ShortVector COMMON = select(lane -> LANES * (lane >> 1 & 1) + (lane >> 2 & 1), 0, LANES);
    private static final IntVector SCALES =
            IntVector.fromArray(INTS, new int[] {0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1, 0, 1}, 0);
    private static final IntVector CONSTANTS = SCALES.add(2);

    WideK(int blockBytes) {
        super(blockBytes, OTHER_BYTES);
    }

    /** Lanes of 32 bits come with bits 2, 0 and 1 of their part, and then its half; they leave with bits 1, 0, 2. */
    private static int last(int lane) {
        int part = block(lane / 4 * 2);
        return (part >> 2) * LANES + (part & 1) * 16 + (part >> 1 & 1) * 8 + (lane >> 1 & 1) * 4 + lane % 2;
    }

    /** Two numbers of 16 bits for each part's lane of 32, of one block's header for even lanes and another's for odd ones. */
    private static ShortVector header(IntUnaryOperator low, IntUnaryOperator high) {
        return select(
                lane -> LANES * (lane >> 1 & 1) + (lane % 2 == 0 ? low : high).applyAsInt(block(lane / 4 * 2)),
                0,
                LANES);
    }

    /** A number for each part's scale, and one for its factor. */
    private static ShortVector parts(IntUnaryOperator scale, IntUnaryOperator factor) {
        short[] values = new short[LANES];
        for (int lane = 0; lane < LANES; lane++) {
            values[lane] = (short) (lane % 2 == 0 ? scale : factor).applyAsInt(block(lane / 4 * 2));
        }
        return ShortVector.fromArray(SHORTS, values, 0);
    }

    @Override
    void spread(short[] levels, long to) {
        spreadPairs(levels, 0, 2, to);
        spreadPairs(levels, 1, 3, to + 2 * VECTOR_BYTES);
        spreadPairs(levels, 4, 6, to + 4 * VECTOR_BYTES);
        spreadPairs(levels, 5, 7, to + 6 * VECTOR_BYTES);
    }

    /** What the constant is multiplied by, as F32. */
    @Override
    int correction(int levelSum, float scale) {
        return Float.floatToRawIntBits(-levelSum * scale);
    }

    @Override
    void addBlocks(int rows, int groups, long found, long others, long lanes) {
        for (int row = 0; row < rows; row++) {
            FloatVector sums = FloatVector.zero(FLOATS);
            for (int group = 0; group < groups; group++) {
                long at = (found + (row * groups + group) * 2L * FOUND_BYTES) & ADDRESS;
                long other = (others + group * 2L * VECTOR_BYTES) & ADDRESS;
                IntVector a = IntVector.fromMemorySegment(INTS, MEMORY, at, ORDER);
                IntVector b = IntVector.fromMemorySegment(INTS, MEMORY, at + FOUND_BYTES, ORDER);
                ShortVector headA = ShortVector.fromMemorySegment(SHORTS, MEMORY, at + VECTOR_BYTES, ORDER);
                ShortVector headB =
                        ShortVector.fromMemorySegment(SHORTS, MEMORY, at + FOUND_BYTES + VECTOR_BYTES, ORDER);
                IntVector c = a.blend(b, ODD_LANES);
                IntVector d = b.blend(a, ODD_LANES)
                        .reinterpretAsLongs()
                        .lanewise(ROL, 32)
                        .reinterpretAsInts();
                FloatVector products = (FloatVector) c.lanewise(LSHL, 16)
                        .lanewise(ASHR, 16)
                        .add(c.lanewise(ASHR, 16))
                        .add(d.lanewise(LSHL, 16).lanewise(ASHR, 16))
                        .add(d.lanewise(ASHR, 16))
                        .convert(I2F, 0);

                IntVector own = LOWER.selectFrom(headA, headB)
                        .lanewise(LSHR, LOWER_SHIFT)
                        .and(LOWER_BITS)
                        .or(UPPER.selectFrom(headA, headB)
                                .lanewise(LSHR, UPPER_SHIFT)
                                .and(UPPER_BITS))
                        .reinterpretAsInts();
                // This converts F16 to F32, as in WideRows.
                IntVector half = COMMON.selectFrom(headA, headB)
                        .reinterpretAsInts()
                        .lanewise(ASHR, 3)
                        .lanewise(AND, 0x8fff_e000);
                IntVector common = half.lanewise(
                                OR, 0x7f80_0000, half.lanewise(AND, 0x0f80_0000).eq(0x0f80_0000))
                        .reinterpretAsFloats()
                        .mul(0x1p112f)
                        .reinterpretAsInts();
                FloatVector scales = ((FloatVector) own.and(0xffff).convert(I2F, 0))
                        .mul(SCALES.selectFrom(common, common).reinterpretAsFloats());
                FloatVector constants = ((FloatVector) own.lanewise(LSHR, 16).convert(I2F, 0))
                        .mul(CONSTANTS.selectFrom(common, common).reinterpretAsFloats());

                FloatVector activations = FloatVector.fromMemorySegment(FLOATS, MEMORY, other + VECTOR_BYTES, ORDER);
                sums = FloatVector.fromMemorySegment(FLOATS, MEMORY, other, ORDER)
                        .fma(constants, products.fma(scales.mul(activations), sums));
            }
            sums.intoMemorySegment(MEMORY, (lanes + (long) row * VECTOR_BYTES) & ADDRESS, ORDER);
        }
    }
}
