package shoal.bridge.kernel.vector;

import static jdk.incubator.vector.VectorOperators.LSHR;
import static shoal.bridge.kernel.vector.Lanes.ADDRESS;
import static shoal.bridge.kernel.vector.Lanes.MEMORY;

import jdk.incubator.vector.ShortVector;

/** The decode loop for {@link shoal.bridge.kernel.scalar.Q4_K}. Two levels are one number of 16 bits, as in {@link WideQ8_0}. */
final class WideQ4_K extends WideK {
    private static final int BLOCK_BYTES = 144;

    WideQ4_K() {
        super(BLOCK_BYTES);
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
            ShortVector v0 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + HEADER_BYTES, ORDER);
            ShortVector v1 = ShortVector.fromMemorySegment(SHORTS, MEMORY, p + HEADER_BYTES + 64, ORDER);

            pairs = v0.and(LOW_BITS);
            ShortVector a = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 0, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT).mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 64, ORDER)));

            pairs = v0.lanewise(LSHR, FOUR).and(LOW_BITS);
            ShortVector b = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 128, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 192, ORDER)));

            pairs = v1.and(LOW_BITS);
            ShortVector c = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 256, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 320, ORDER)));

            pairs = v1.lanewise(LSHR, FOUR).and(LOW_BITS);
            ShortVector d = pairs.mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 384, ORDER))
                    .add(pairs.lanewise(LSHR, EIGHT)
                            .mul(ShortVector.fromMemorySegment(SHORTS, MEMORY, x + 448, ORDER)));

            a = EVEN_PAIRS.selectFrom(a, b).add(ODD_PAIRS.selectFrom(a, b));
            c = EVEN_PAIRS.selectFrom(c, d).add(ODD_PAIRS.selectFrom(c, d));
            LAST_EVEN.selectFrom(a, c).add(LAST_ODD.selectFrom(a, c)).intoMemorySegment(MEMORY, to, ORDER);
        }
    }
}
