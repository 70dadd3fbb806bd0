package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.BlockSums.HALVES;
import static shoal.bridge.kernel.vector.BlockSums.PRODUCTS;
import static shoal.bridge.kernel.vector.Lanes.LEVELS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_WIDTH;

import java.lang.foreign.MemorySegment;
import jdk.incubator.vector.ShortVector;
import shoal.bridge.kernel.host.HostBuffer;

/** Multiplies a row of {@link shoal.bridge.kernel.scalar.CodedBlocks} with one token, after unpacking it. */
record RowCoded(UnpackCoded unpacker) implements RowLoop {
    @Override
    public Fold fold() {
        return unpacker.format().scalesHalves() ? Fold.EARLY_HALVES : Fold.EARLY;
    }

    @Override
    public void multiply(
            MemorySegment w, long offset, int columns, short[] others, int other, BlockSums sums, UnpackedRows row) {
        int parts = columns / HostBuffer.BLOCK;
        unpacker.unpackEntries(w, offset, columns, row.levels, 0);
        unpacker.unpackScales(w, offset, columns, row, 0);
        if (fold() == Fold.EARLY) {
            multiplyParts(row.levels, parts, others, other, sums.products);
            return;
        }
        multiplyHalves(row.levels, parts, others, other, sums.products);
        for (int part = 0; part < parts; part++) {
            sums.scalePairs[part] =
                    unpacker.halfScale(w, offset, 2 * part) | unpacker.halfScale(w, offset, 2 * part + 1) << 8;
        }
    }

    static void multiplyParts(short[] levels, int parts, short[] others, int other, short[] products) {
        for (int part = 0; part < parts; part++) {
            for (int lane = 0; lane < PRODUCTS; lane += LEVEL_WIDTH) {
                int at = part * HostBuffer.BLOCK + lane;
                ShortVector.fromArray(LEVELS, levels, at)
                        .mul(ShortVector.fromArray(LEVELS, others, other + at))
                        .add(ShortVector.fromArray(LEVELS, levels, at + PRODUCTS)
                                .mul(ShortVector.fromArray(LEVELS, others, other + at + PRODUCTS)))
                        .intoArray(products, part * PRODUCTS + lane);
            }
        }
    }

    private static void multiplyHalves(short[] levels, int parts, short[] others, int other, short[] products) {
        for (int half = 0; half < 2 * parts; half++) {
            int place = (half & -2 * HALVES) + (half & 1) * HALVES + (half >> 1 & HALVES - 1);
            for (int lane = 0; lane < PRODUCTS; lane += LEVEL_WIDTH) {
                int at = half * PRODUCTS + lane;
                ShortVector.fromArray(LEVELS, levels, at)
                        .mul(ShortVector.fromArray(LEVELS, others, other + at))
                        .intoArray(products, place * PRODUCTS + lane);
            }
        }
    }
}
