package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.AND;
import static jdk.incubator.vector.VectorOperators.ASHR;
import static jdk.incubator.vector.VectorOperators.XOR;
import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;

import jdk.incubator.vector.IntVector;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorMask;
import shoal.bridge.kernel.host.HostBuffer;

/**
 * The decode loop for {@link shoal.bridge.kernel.scalar.Q8_0}. Two levels of 8 bits, v and w, are one number n of 16
 * bits, 256 w + v, and are never taken apart: v x + w y is n x + w (y - 256 x), whatever is lost above 16 bits. v is
 * made positive for this by an addition of 128.
 */
final class WideQ8_0 extends WideRows {
    private static final int BLOCK_BYTES = 34;
    private static final int PIECE_BYTES = PIECE * BLOCK_BYTES;

    /** Per two blocks two vectors: x and y - 256 x. */
    private static final int OTHER_BYTES = PIECE * VECTOR_BYTES;

    /** Added to the lower sum of each pair, so that it is positive and needs no sign when it is widened. */
    private static final int OFFSET = 0x8000;

    // As vectors: see FOUR.
    private static final ShortVector LOW_SIGN = ShortVector.broadcast(SHORTS, 0x80);
    private static final IntVector OFFSETS = IntVector.broadcast(INTS, OFFSET);
    private static final IntVector LOW_HALF = IntVector.broadcast(INTS, 0xffff);

    // What each lane takes of two vectors: levels of two blocks, or scales of four.
    private static final ShortVector LEVELS_0 = levels(0, 0, 32);
    private static final ShortVector LEVELS_2 = levels(2, 32, 64);
    private static final ShortVector LEVELS_4 = levels(4, 64, 96);
    private static final ShortVector LEVELS_6 = levels(6, 96, 104);
    private static final ShortVector SCALES_0 = select(lane -> number(block(lane / 4 * 2) % 4), 0, 32);
    private static final ShortVector SCALES_4 = select(lane -> number(4 + block(lane / 4 * 2) % 4), 64, 96);

    /** Lanes of 64 bits whose block is among the last four. */
    private static final VectorMask<Long> LAST_BLOCKS = VectorMask.fromLong(LONGS, 0xaa);

    WideQ8_0() {
        super(BLOCK_BYTES, OTHER_BYTES);
    }

    /** Where a block begins, in numbers of 16 bits. */
    private static int number(int block) {
        return block * BLOCK_BYTES / 2;
    }

    /** @param block the first of two */
    private static ShortVector levels(int block, int first, int second) {
        return select(lane -> number(block + lane / 16) + 1 + lane % 16, first, second);
    }

    @Override
    void spread(short[] levels, long to) {
        for (int block = 0; block < PIECE; block += 2) {
            spreadPairs(levels, block, block + 1, to + (long) block * VECTOR_BYTES);
        }
    }

    @Override
    int correction(int levelSum, float scale) {
        return -OFFSET * HostBuffer.BLOCK / 4;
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
            ShortVector c;
            ShortVector d;
            ShortVector pairs;
            IntVector sums;

            ShortVector v0 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p, ORDER);
            ShortVector v1 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 64, ORDER);
            ShortVector v2 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 128, ORDER);
            ShortVector v3 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 192, ORDER);
            ShortVector v4 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + 208, ORDER);

            pairs = LEVELS_0.selectFrom(v0, v1).lanewise(XOR, LOW_SIGN);
            sums = pairs.sub(LOW_SIGN)
                    .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 0, ORDER))
                    .add(pairs.lanewise(ASHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 64, ORDER)))
                    .reinterpretAsInts();
            a = sums.lanewise(XOR, OFFSETS)
                    .lanewise(AND, LOW_HALF)
                    .add(sums.lanewise(ASHR, 16))
                    .reinterpretAsShorts();

            pairs = LEVELS_2.selectFrom(v1, v2).lanewise(XOR, LOW_SIGN);
            sums = pairs.sub(LOW_SIGN)
                    .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 128, ORDER))
                    .add(pairs.lanewise(ASHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 192, ORDER)))
                    .reinterpretAsInts();
            b = sums.lanewise(XOR, OFFSETS)
                    .lanewise(AND, LOW_HALF)
                    .add(sums.lanewise(ASHR, 16))
                    .reinterpretAsShorts();

            pairs = LEVELS_4.selectFrom(v2, v3).lanewise(XOR, LOW_SIGN);
            sums = pairs.sub(LOW_SIGN)
                    .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 256, ORDER))
                    .add(pairs.lanewise(ASHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 320, ORDER)))
                    .reinterpretAsInts();
            c = sums.lanewise(XOR, OFFSETS)
                    .lanewise(AND, LOW_HALF)
                    .add(sums.lanewise(ASHR, 16))
                    .reinterpretAsShorts();

            pairs = LEVELS_6.selectFrom(v3, v4).lanewise(XOR, LOW_SIGN);
            sums = pairs.sub(LOW_SIGN)
                    .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 384, ORDER))
                    .add(pairs.lanewise(ASHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 448, ORDER)))
                    .reinterpretAsInts();
            d = sums.lanewise(XOR, OFFSETS)
                    .lanewise(AND, LOW_HALF)
                    .add(sums.lanewise(ASHR, 16))
                    .reinterpretAsShorts();

            a = EVEN_PAIRS
                    .selectFrom(a, b)
                    .reinterpretAsInts()
                    .add(ODD_PAIRS.selectFrom(a, b).reinterpretAsInts())
                    .reinterpretAsShorts();
            c = EVEN_PAIRS
                    .selectFrom(c, d)
                    .reinterpretAsInts()
                    .add(ODD_PAIRS.selectFrom(c, d).reinterpretAsInts())
                    .reinterpretAsShorts();
            FIRST_FOURS
                    .selectFrom(a, c)
                    .reinterpretAsInts()
                    .add(LAST_FOURS.selectFrom(a, c).reinterpretAsInts())
                    .intoMemorySegment(MEMORY, to, ORDER);
            SCALES_0.selectFrom(v0, v1)
                    .reinterpretAsLongs()
                    .blend(SCALES_4.selectFrom(v2, v3).reinterpretAsLongs(), LAST_BLOCKS)
                    .intoMemorySegment(MEMORY, to + VECTOR_BYTES, ORDER);
        }
    }
}
