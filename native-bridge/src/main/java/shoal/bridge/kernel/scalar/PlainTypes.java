package shoal.bridge.kernel.scalar;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import shoal.codec.gguf.GgmlType;

/** The types without blocks. */
final class PlainTypes {
    private PlainTypes() {}

    record F32() implements Dequantizer.Plain {
        @Override
        public GgmlType type() {
            return GgmlType.F32;
        }

        @Override
        public float value(MemorySegment bytes, long offset) {
            return bytes.get(FLOAT, offset);
        }
    }

    record F16() implements Dequantizer.Plain {
        @Override
        public GgmlType type() {
            return GgmlType.F16;
        }

        @Override
        public float value(MemorySegment bytes, long offset) {
            return Float.float16ToFloat(bytes.get(SHORT, offset));
        }
    }

    /**
     * A sign, four bits of exponent and three of digits. Below F16's sign they are a number 256 times too small, also where it is
     * subnormal. The two NaNs, which ggml's own check refuses, are read as ±480.
     */
    record F8E4M3() implements Dequantizer.Plain {
        @Override
        public GgmlType type() {
            return GgmlType.F8_E4M3;
        }

        @Override
        public float value(MemorySegment bytes, long offset) {
            return 256 * Float.float16ToFloat((short) (bytes.get(ValueLayout.JAVA_BYTE, offset) << 7 & 0xbf80));
        }
    }

    /** The upper half of an F32. */
    record BF16() implements Dequantizer.Plain {
        @Override
        public GgmlType type() {
            return GgmlType.BF16;
        }

        @Override
        public float value(MemorySegment bytes, long offset) {
            return Float.intBitsToFloat(bytes.get(SHORT, offset) << 16);
        }
    }
}
