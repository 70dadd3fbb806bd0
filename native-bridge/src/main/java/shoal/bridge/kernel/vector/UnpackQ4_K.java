package shoal.bridge.kernel.vector;

import static shoal.bridge.kernel.vector.Lanes.LEVEL_GROUPS;
import static shoal.bridge.kernel.vector.Lanes.LEVEL_WIDTH;

import java.lang.foreign.MemorySegment;
import jdk.incubator.vector.ShortVector;
import jdk.incubator.vector.VectorOperators;
import shoal.bridge.kernel.ReductionOrder;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.codec.gguf.GgmlType;

/** Unpacks {@link shoal.bridge.kernel.scalar.Q4_K}. */
final class UnpackQ4_K implements Unpacker {
    private static final int LEVELS = 16;

    @Override
    public Constants constants() {
        return Constants.PER_PART;
    }

    @Override
    public int largestLevel() {
        return 15;
    }

    @Override
    public void unpackScales(MemorySegment w, long offset, int columns, UnpackedRows to, int part) {
        KScales.unpackRow(w, offset, GgmlType.Q4_K.blockBytes(), columns, to, part);
    }

    @Override
    public void unpackLevels(MemorySegment w, long offset, int columns, UnpackedRows to, int at) {
        int blocks = columns / GgmlType.Q4_K.blockValues();
        for (int i = 0; i < blocks; i++) {
            unpackBlock(w, offset + (long) i * GgmlType.Q4_K.blockBytes(), to, at + i * GgmlType.Q4_K.blockValues());
        }
    }

    private static void unpackBlock(MemorySegment w, long block, UnpackedRows to, int at) {
        for (int half = 0; half < 8; half++) {
            for (int group = 0; group < LEVEL_GROUPS; group++) {
                int low = at + half / 2 * 64 + half % 2 * ReductionOrder.LANES + group * LEVEL_WIDTH;
                ShortVector pairs = Lanes.unsignedLevels(w, block + LEVELS + half * ReductionOrder.LANES, group);
                pairs.and((short) 15).intoArray(to.levels, low);
                pairs.lanewise(VectorOperators.LSHR, 4).intoArray(to.levels, low + HostBuffer.BLOCK);
            }
        }
    }
}
