package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.LEVELS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_GROUPS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_WIDTH;

import java.lang.foreign.MemorySegment;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.HostBuffer;

/** The decode loop for {@link shoal.bridge.kernel.scalar.Q5_1}. */
final class RowQ5_1 implements RowLoop {
    private static final int BLOCK_BYTES = 24;
    private static final int BYTES = 8;

    @Override
    public Fold fold() {
        return Fold.LATE;
    }

    @Override
    public int bias() {
        return 16;
    }

    @Override
    public void multiply(
            MemorySegment w, long offset, int columns, short[] others, int other, BlockSums sums, UnpackedRows row) {
        multiply(w, offset, columns / HostBuffer.BLOCK, others, other, sums.products, row.scales, row.constants);
    }

    private static void multiply(
            MemorySegment w,
            long offset,
            int parts,
            short[] others,
            int other,
            short[] products,
            float[] scales,
            float[] constants) {
        for (int part = 0; part < parts; part++) {
            long block = offset + (long) part * BLOCK_BYTES;
            scales[part] = Lanes.half(w, block);
            constants[part] = Lanes.half(w, block + 2);
            for (int group = 0; group < LEVEL_GROUPS; group++) {
                int at = other + part * HostBuffer.BLOCK + group * LEVEL_WIDTH;
                ShortVector pairs = Lanes.unsignedLevels(w, block + BYTES, group);
                int tops = Lanes.bits32(w, block + BYTES - 4);
                pairs.and((short) 15)
                        .or(Lanes.fifthBits(tops, group))
                        .sub((short) 16)
                        .mul(ShortVector.fromArray(LEVELS, others, at))
                        .add(pairs.lanewise(VectorOperators.LSHR, 4)
                                .or(Lanes.fifthBits(tops >>> 16, group))
                                .sub((short) 16)
                                .mul(ShortVector.fromArray(LEVELS, others, at + ReductionOrder.LANES)))
                        .intoArray(products, part * BlockSums.PRODUCTS + group * LEVEL_WIDTH);
            }
        }
    }
}
