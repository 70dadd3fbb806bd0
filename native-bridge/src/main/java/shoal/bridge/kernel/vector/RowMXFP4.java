package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.LEVELS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_GROUPS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_WIDTH;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import jdk.incubator.vector.ByteVector;
import jdk.incubator.vector.ShortVector;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.bridge.kernel.scalar.MXFP4;

/** The decode loop for {@link shoal.bridge.kernel.scalar.MXFP4}. */
final class RowMXFP4 implements RowLoop {
    private static final int BLOCK_BYTES = 17;
    private static final int BYTES = 1;
    private static final ByteVector TABLE = HalfTable.of(MXFP4.TABLE);

    @Override
    public Fold fold() {
        return Fold.LATE;
    }

    @Override
    public void multiply(
            MemorySegment w, long offset, int columns, short[] others, int other, BlockSums sums, UnpackedRows row) {
        multiply(w, offset, columns / HostBuffer.BLOCK, others, other, sums.products, row.scales);
    }

    private static void multiply(
            MemorySegment w, long offset, int parts, short[] others, int other, short[] products, float[] scales) {
        for (int part = 0; part < parts; part++) {
            long block = offset + (long) part * BLOCK_BYTES;
            scales[part] = MXFP4.scale(w.get(ValueLayout.JAVA_BYTE, block));
            for (int group = 0; group < LEVEL_GROUPS; group++) {
                int at = other + part * HostBuffer.BLOCK + group * LEVEL_WIDTH;

                Lanes.levels(Lanes.lowHalves(w, block + BYTES).selectFrom(TABLE), group)
                        .mul(ShortVector.fromArray(LEVELS, others, at))
                        .add(Lanes.levels(Lanes.highHalves(w, block + BYTES).selectFrom(TABLE), group)
                                .mul(ShortVector.fromArray(LEVELS, others, at + ReductionOrder.LANES)))
                        .intoArray(products, part * BlockSums.PRODUCTS + group * LEVEL_WIDTH);
            }
        }
    }
}
