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

import jdk.incubator.vector.FloatVector;
import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorSpecies;

/**
 * The decode loop for {@link shoal.bridge.kernel.scalar.Q6_K}. Two levels of 6 bits are one number of 16 bits, as in
 * {@link WideQ8_0}. A lane of 16 bits adds eight products, which fit once 32 is taken away from each level: that is
 * done with their sum.
 *
 * <p>A vector of products has parts k and 4 + k of a block, whose bits lie at the same places of either half. The four
 * vectors are folded to one.
 */
final class WideQ6_K extends WideRows {
    private static final int BLOCK_BYTES = 210;
    private static final int HIGH = 128;
    private static final int SCALES = 192;
    private static final int SCALE = 208;

    /** The end of a block has all scales. A whole vector of it would be slower from memory. */
    private static final VectorSpecies<Short> END = ShortVector.SPECIES_256;

    private static final int LAST = BLOCK_BYTES - END.vectorByteSize();

    /** Per k two vectors, x and y - 256 x, and one for all that is taken away. */
    private static final int OTHER_BYTES = (PIECE + 1) * VECTOR_BYTES;

    /** What a level of 0 is stored as. */
    private static final int ZERO = 32;

    private static final ShortVector HIGH_BITS = ShortVector.broadcast(SHORTS, 0x3030);
    private static final ShortVector TWO = ShortVector.broadcast(SHORTS, 2);

    // What each lane takes of two vectors: lower bits of even and of odd k, scales.
    private static final ShortVector LOWS_0 = select(lane -> lane + lane / 16 * 16, 0, LANES);
    private static final ShortVector LOWS_1 = select(lane -> lane + lane / 16 * 16 + 16, 0, LANES);
    private static final ShortVector SCALE_PAIRS =
            select(lane -> (SCALES - LAST) / 2 + LANES * (lane >> 1 & 1) + block(lane / 4 * 2), 0, LANES);
    private static final ShortVector COMMON = select(lane -> (SCALE - LAST) / 2 + LANES * (lane >> 1 & 1), 0, LANES);

    // Move the scale of a lane's half of a part to the top, or that of the other half.
    private static final IntVector SIDE = IntVector.broadcast(INTS, 8).blend(0, ODD_LANES);
    private static final IntVector OTHER_SIDE = IntVector.broadcast(INTS, 0).blend(8, ODD_LANES);

    WideQ6_K() {
        super(BLOCK_BYTES, OTHER_BYTES);
    }

    @Override
    void spread(short[] levels, long to) {
        ShortVector a = spreadPairs(levels, 0, 4, to);
        ShortVector b = spreadPairs(levels, 1, 5, to + 2 * VECTOR_BYTES);
        ShortVector c = spreadPairs(levels, 2, 6, to + 4 * VECTOR_BYTES);
        ShortVector d = spreadPairs(levels, 3, 7, to + 6 * VECTOR_BYTES);
        fold(fold(a, b), fold(c, d))
                .mul((short) -ZERO)
                .intoMemorySegment(MEMORY, (to + 8 * VECTOR_BYTES) & ADDRESS, ORDER);
    }

    private static ShortVector fold(ShortVector a, ShortVector b) {
        return EVEN_PAIRS.selectFrom(a, b).add(ODD_PAIRS.selectFrom(a, b));
    }

    @Override
    int correction(int levelSum, float scale) {
        return 0;
    }

    @Override
    void multiply(long rows, int pieces, int rowPieces, long others, long found) {
        int column = 0;
        for (int piece = 0; piece < pieces; piece++) {
            long p = (rows + (long) piece * BLOCK_BYTES) & ADDRESS;
            long x = (others + (long) column * OTHER_BYTES) & ADDRESS;
            long to = (found + (long) piece * FOUND_BYTES) & ADDRESS;
            column = column + 1 == rowPieces ? 0 : column + 1;
            ShortVector pairs;

            ShortVector v0 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p, ORDER);
            ShortVector v1 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 64, ORDER);
            ShortVector highs = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + HIGH, ORDER);
            ShortVector.fromMemorySegment(END, MEMORY, p + LAST, ORDER)
                    .intoMemorySegment(MEMORY, to + VECTOR_BYTES, ORDER);
            ShortVector lows0 = LOWS_0.selectFrom(v0, v1);
            ShortVector lows1 = LOWS_1.selectFrom(v0, v1);

            pairs = lows0.and(LOW_BITS).or(highs.lanewise(LSHL, FOUR).and(HIGH_BITS));
            ShortVector a = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 0, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 64, ORDER)));

            pairs = lows1.and(LOW_BITS).or(highs.lanewise(LSHL, TWO).and(HIGH_BITS));
            ShortVector b = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 128, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 192, ORDER)));

            pairs = lows0.lanewise(LSHR, FOUR).and(LOW_BITS).or(highs.and(HIGH_BITS));
            ShortVector c = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 256, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 320, ORDER)));

            pairs = lows1.lanewise(LSHR, FOUR)
                    .and(LOW_BITS)
                    .or(highs.lanewise(LSHR, TWO).and(HIGH_BITS));
            ShortVector d = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 384, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 448, ORDER)));

            a = EVEN_PAIRS.selectFrom(a, b).add(ODD_PAIRS.selectFrom(a, b));
            c = EVEN_PAIRS.selectFrom(c, d).add(ODD_PAIRS.selectFrom(c, d));
            EVEN_PAIRS
                    .selectFrom(a, c)
                    .add(ODD_PAIRS.selectFrom(a, c))
                    .add(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 512, ORDER))
                    .intoMemorySegment(MEMORY, to, ORDER);
        }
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
                ShortVector lastA = ShortVector.fromMemorySegment(SHORTS, MEMORY, at + VECTOR_BYTES, ORDER);
                ShortVector lastB =
                        ShortVector.fromMemorySegment(SHORTS, MEMORY, at + FOUND_BYTES + VECTOR_BYTES, ORDER);
                IntVector pairs = SCALE_PAIRS.selectFrom(lastA, lastB).reinterpretAsInts();
                IntVector c = a.blend(b, ODD_LANES);
                IntVector d = b.blend(a, ODD_LANES)
                        .reinterpretAsLongs()
                        .lanewise(ROL, 32)
                        .reinterpretAsInts();
                FloatVector products = (FloatVector) c.lanewise(LSHL, 16)
                        .lanewise(ASHR, 16)
                        .add(c.lanewise(ASHR, 16))
                        .mul(pairs.lanewise(LSHL, SIDE).lanewise(ASHR, 24))
                        .add(d.lanewise(LSHL, 16)
                                .lanewise(ASHR, 16)
                                .add(d.lanewise(ASHR, 16))
                                .mul(pairs.lanewise(LSHL, OTHER_SIDE).lanewise(ASHR, 24)))
                        .convert(I2F, 0);
                // This converts F16 to F32. The exponent bias differs by 112, and infinity would otherwise become
                // finite.
                IntVector half = COMMON.selectFrom(lastA, lastB)
                        .reinterpretAsInts()
                        .lanewise(ASHR, 3)
                        .lanewise(AND, 0x8fff_e000);
                FloatVector scales = half.lanewise(
                                OR, 0x7f80_0000, half.lanewise(AND, 0x0f80_0000).eq(0x0f80_0000))
                        .reinterpretAsFloats()
                        .mul(0x1p112f)
                        .mul(FloatVector.fromMemorySegment(FLOATS, MEMORY, other + VECTOR_BYTES, ORDER));
                sums = products.fma(scales, sums);
            }
            sums.intoMemorySegment(MEMORY, (lanes + (long) row * VECTOR_BYTES) & ADDRESS, ORDER);
        }
    }
}
