package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.LSHL;
import static jdk.incubator.vector.VectorOperators.LSHR;
import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;

import jdk.incubator.vector.ShortVector;

/** The decode loop for {@link shoal.bridge.kernel.scalar.Q5_K}. Two levels are one number of 16 bits, as in {@link WideQ8_0}. */
final class WideQ5_K extends WideK {
    private static final int BLOCK_BYTES = 176;
    private static final int LEVELS = 48;

    private static final ShortVector HIGH_BIT = ShortVector.broadcast(SHORTS, 0x1010);

    /** The 32 bytes of upper bits, twice. */
    private static final ShortVector TWICE = select(lane -> lane % 16, 0, LANES);

    // What brings bit i of them to the place of a level's upper one, for part i.
    private static final ShortVector UP_0 = shifts(4, 2);
    private static final ShortVector UP_1 = shifts(3, 1);
    private static final ShortVector DOWN_4 = shifts(0, 2);
    private static final ShortVector DOWN_5 = shifts(1, 3);

    WideQ5_K() {
        super(BLOCK_BYTES);
    }

    private static ShortVector shifts(int first, int second) {
        return select(lane -> lane < LANES / 2 ? first : second, 0, LANES);
    }

    @Override
    void multiply(long rows, int pieces, int rowPieces, long others, long found) {
        int column = 0;
        for (int piece = 0; piece < pieces; piece++) {
            long p = (rows + (long) piece * BLOCK_BYTES) & ADDRESS;
            long x = (others + (long) column * PIECE * VECTOR_BYTES) & ADDRESS;
            long to = (found + (long) piece * FOUND_BYTES) & ADDRESS;
            column = column + 1 == rowPieces ? 0 : column + 1;
            ShortVector pairs;

            ShortVector.fromMemorySegment(HEADER, MEMORY, p, ORDER).intoMemorySegment(MEMORY, to + VECTOR_BYTES, ORDER);
            ShortVector highs = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + HEADER_BYTES, ORDER);
            highs = TWICE.selectFrom(highs, highs);
            ShortVector v0 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + LEVELS, ORDER);
            ShortVector v1 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + LEVELS + 64, ORDER);

            pairs = v0.and(LOW_BITS).or(highs.lanewise(LSHL, UP_0).and(HIGH_BIT));
            ShortVector a = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 0, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 64, ORDER)));

            pairs = v0.lanewise(LSHR, FOUR)
                    .and(LOW_BITS)
                    .or(highs.lanewise(LSHL, UP_1).and(HIGH_BIT));
            ShortVector b = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 128, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 192, ORDER)));

            pairs = v1.and(LOW_BITS).or(highs.lanewise(LSHR, DOWN_4).and(HIGH_BIT));
            ShortVector c = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 256, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 320, ORDER)));

            pairs = v1.lanewise(LSHR, FOUR)
                    .and(LOW_BITS)
                    .or(highs.lanewise(LSHR, DOWN_5).and(HIGH_BIT));
            ShortVector d = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 384, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 448, ORDER)));

            a = EVEN_PAIRS.selectFrom(a, b).add(ODD_PAIRS.selectFrom(a, b));
            c = EVEN_PAIRS.selectFrom(c, d).add(ODD_PAIRS.selectFrom(c, d));
            LAST_EVEN.selectFrom(a, c).add(LAST_ODD.selectFrom(a, c)).intoMemorySegment(MEMORY, to, ORDER);
        }
    }
}
