package shoal.bridge.kernel.scalar;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.util.Arrays;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.codec.gguf.GgmlType;

/**
 * Blocks of 64 (block_nvfp4): four scales in unsigned E4M3, and for each 8 bytes of {@link MXFP4}'s numbers. Value j of 16 is the low half
 * of byte j, and value j + 8 the high half. Two scales in 32 values fit no single integer sum, so the second 16 take the constant's place.
 */
record NVFP4() implements Dequantizer.Blocks {
    private static final int RUN = 16;
    private static final int RUNS = 4;

    @Override
    public GgmlType type() {
        return GgmlType.NVFP4;
    }

    @Override
    public float unpack(MemorySegment bytes, long blockOffset, int index, int[] levels) {
        return run(bytes, blockOffset, 2 * index, levels);
    }

    @Override
    public boolean hasConstant() {
        return true;
    }

    @Override
    public float constant(MemorySegment bytes, long blockOffset, int index, int[] factors) {
        return run(bytes, blockOffset, 2 * index + 1, factors);
    }

    /** Fills one half of the levels, and the other with zeros. */
    private static float run(MemorySegment bytes, long block, int run, int[] levels) {
        Arrays.fill(levels, 0, HostBuffer.BLOCK, 0);
        for (int j = 0; j < RUN / 2; j++) {
            int pair = bytes.get(ValueLayout.JAVA_BYTE, block + RUNS + run * RUN / 2 + j);
            levels[run % 2 * RUN + j] = MXFP4.TABLE[pair & 15];
            levels[run % 2 * RUN + RUN / 2 + j] = MXFP4.TABLE[pair >> 4 & 15];
        }
        return scale(bytes.get(ValueLayout.JAVA_BYTE, block + run));
    }

    /** Half of the number, since levels are doubled. As in ggml, NaN is read as 0. */
    private static float scale(int e4m3) {
        int exponent = e4m3 >> 3 & 15;
        int digits = exponent == 0 ? 2 * (e4m3 & 7) : 8 + (e4m3 & 7);
        return e4m3 == 0x7f ? 0 : (digits << exponent) * 0x1p-11f;
    }
}
