package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.ASHR;
import static jdk.incubator.vector.VectorOperators.LSHL;
import static jdk.incubator.vector.VectorOperators.LSHR;
import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;

import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorMask;
import shoal.bridge.kernel.host.HostBuffer;

/**
 * The decode loop for {@link shoal.bridge.kernel.scalar.Q4_0}. Four levels are one number of 16 bits and are never
 * taken apart: shifted by four bits each time, it is multiplied by an activation less 16 times the one before, and what
 * is too much is gone from the sum of the four products.
 */
final class WideQ4_0 extends WideRows {
    private static final int BLOCK_BYTES = 18;
    private static final int PIECE_BYTES = PIECE * BLOCK_BYTES;

    /** Per four blocks four vectors, one for each shift. */
    private static final int OTHER_BYTES = PIECE * VECTOR_BYTES;

    /** What a level of 0 is stored as. */
    private static final int ZERO = 8;

    private static final ShortVector TWELVE = ShortVector.broadcast(SHORTS, 12);

    // What each lane takes of two vectors: levels of four blocks, or scales of all.
    private static final ShortVector LEVELS_0 = select(lane -> number(lane / 8) + 1 + lane % 8, 0, 32);
    private static final ShortVector LEVELS_4 = select(lane -> number(4 + lane / 8) + 1 + lane % 8, 32, 40);
    private static final ShortVector SCALES = select(lane -> number(block(lane / 4 * 2)), 0, 32);

    /** Lanes of 64 bits that belong to the last two of four blocks. */
    private static final VectorMask<Long> LAST_BLOCKS = VectorMask.fromLong(LONGS, 0xf0);

    private static final ShortVector[] COLUMNS = {columns(0), columns(1), columns(2), columns(3)};

    WideQ4_0() {
        super(BLOCK_BYTES, OTHER_BYTES);
    }

    /** Where a block begins, in numbers of 16 bits. */
    private static int number(int block) {
        return block * BLOCK_BYTES / 2;
    }

    @Override
    void spread(short[] levels, long to) {
        for (int half = 0; half < 2; half++) {
            ShortVector a = ShortVector.fromArray(SHORTS, levels, half * 4 * LANES);
            ShortVector b = ShortVector.fromArray(SHORTS, levels, half * 4 * LANES + LANES);
            ShortVector c = ShortVector.fromArray(SHORTS, levels, half * 4 * LANES + 2 * LANES);
            ShortVector d = ShortVector.fromArray(SHORTS, levels, half * 4 * LANES + 3 * LANES);
            ShortVector before = ShortVector.zero(SHORTS);
            for (int shift = 0; shift < COLUMNS.length; shift++) {
                ShortVector level = COLUMNS[shift]
                        .selectFrom(a, b)
                        .reinterpretAsLongs()
                        .blend(COLUMNS[shift].selectFrom(c, d).reinterpretAsLongs(), LAST_BLOCKS)
                        .reinterpretAsShorts();
                level.sub(before.lanewise(LSHL, FOUR))
                        .intoMemorySegment(MEMORY, (to + (half * 4L + shift) * VECTOR_BYTES) & ADDRESS, ORDER);
                before = level;
            }
        }
    }

    /** What a lane takes of two blocks of activations: the columns whose levels are bits 0, 4, 8 and 12 of its number. */
    private static ShortVector columns(int shift) {
        return select(
                lane -> lane / 8 % 2 * HostBuffer.BLOCK + lane % 8 * 2 + shift / 2 + shift % 2 * HostBuffer.BLOCK / 2,
                0,
                32);
    }

    @Override
    int correction(int levelSum, float scale) {
        return -ZERO * levelSum;
    }

    @Override
    void multiply(long rows, int pieces, int rowPieces, long others, long found) {
        int column = 0;
        for (int piece = 0; piece < pieces; piece++) {
            long p = (rows + (long) piece * PIECE_BYTES) & ADDRESS;
            long x = (others + (long) column * OTHER_BYTES) & ADDRESS;
            long to = (found + (long) piece * FOUND_BYTES) & ADDRESS;
            column = column + 1 == rowPieces ? 0 : column + 1;
            ShortVector a;
            ShortVector b;
            ShortVector fours;
            IntVector sums;

            ShortVector v0 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p, ORDER);
            ShortVector v1 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 64, ORDER);
            ShortVector v2 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 80, ORDER);

            fours = LEVELS_0.selectFrom(v0, v1);
            a = fours.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 0, ORDER))
                    .add(fours.lanewise(LSHR, FOUR).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 64, ORDER)))
                    .add(fours.lanewise(LSHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 128, ORDER)))
                    .add(fours.lanewise(LSHR, TWELVE)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 192, ORDER)));

            fours = LEVELS_4.selectFrom(v1, v2);
            b = fours.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 256, ORDER))
                    .add(fours.lanewise(LSHR, FOUR).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 320, ORDER)))
                    .add(fours.lanewise(LSHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 384, ORDER)))
                    .add(fours.lanewise(LSHR, TWELVE)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 448, ORDER)));

            sums = FIRST_FOURS.selectFrom(a, b).add(LAST_FOURS.selectFrom(a, b)).reinterpretAsInts();
            sums.lanewise(LSHL, 16)
                    .lanewise(ASHR, 16)
                    .add(sums.lanewise(ASHR, 16))
                    .intoMemorySegment(MEMORY, to, ORDER);
            SCALES.selectFrom(v0, v1).intoMemorySegment(MEMORY, to + VECTOR_BYTES, ORDER);
        }
    }
}
