package shoal.bridge.kernel.scalar;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import shoal.bridge.kernel.host.HostBuffer;
import shoal.codec.gguf.GgmlType;

/**
 * An F16 scale and 16 bytes of levels, lowest bits first (block_q1_0, block_q2_0). In Q1_0 a bit stands for -1 or 1, and in Q2_0 two bits
 * stand for -1 to 2.
 */
public record FewBits(GgmlType type) implements Dequantizer.Blocks {
    /** Where the levels begin in a block. */
    public static final int LEVELS_AT = 2;

    /** Of one level. */
    public int bits() {
        return type == GgmlType.Q1_0 ? 1 : 2;
    }

    /** Level i of those in a byte. */
    public int level(int ofByte, int i) {
        return bits() == 1 ? 2 * (ofByte >> i & 1) - 1 : (ofByte >> 2 * i & 3) - 1;
    }

    @Override
    public float unpack(MemorySegment bytes, long blockOffset, int index, int[] levels) {
        int perByte = Byte.SIZE / bits();
        long first = blockOffset + LEVELS_AT + (long) index * HostBuffer.BLOCK / perByte;
        for (int i = 0; i < HostBuffer.BLOCK; i++) {
            levels[i] = level(bytes.get(ValueLayout.JAVA_BYTE, first + i / perByte), i % perByte);
        }
        return Float.float16ToFloat(bytes.get(SHORT, blockOffset));
    }
}
