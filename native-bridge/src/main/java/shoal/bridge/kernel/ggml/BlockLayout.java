package shoal.bridge.kernel.ggml;

import java.lang.foreign.MemorySegment;
import shoal.bridge.kernel.CacheOp;
import shoal.bridge.kernel.CachePart;
import shoal.bridge.kernel.CacheShape;
import shoal.bridge.kernel.CacheType;
import shoal.bridge.kernel.Op;
import shoal.bridge.kernel.StageProgram;

/**
 * Converts a block of the cache between ggml's layout and the one in which all kernels exchange it.
 *
 * @param inwards whether it converts to ggml's
 */
record BlockLayout(MemorySegment common, MemorySegment ggml, boolean inwards) {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    void convert(StageProgram program, int index) {
        CachePart part = program.cache().part(index);
        if (part.kind() == CachePart.Kind.KEYS_AND_VALUES) {
            keysAndValues(part, program.cache().type());
            return;
        }
        move(0, 0, common.byteSize());
        for (Op op : program.body()) {
            if (op instanceof CacheOp.Recurrence recurrence && recurrence.part() == index) {
                transpose(recurrence.heads(), recurrence.keySize(), recurrence.valueSize());
            }
        }
    }

    /** ggml has position after position. The common layout has head after head, and each number of a key for all positions in turn. */
    private void keysAndValues(CachePart part, CacheType type) {
        long headBytes = type.headBytes(part.size());
        long values = common.byteSize() / 2;
        for (long head = 0; head < part.heads(); head++) {
            for (long position = 0; position < PAGE; position++) {
                long row = (position * part.heads() + head) * headBytes;
                move(values + (head * PAGE + position) * headBytes, values + row, headBytes);
                for (long at = 0; at < headBytes; ) {
                    int bytes = switch (type) {
                        case F32 -> Float.BYTES;
                        case F16 -> Short.BYTES;
                        case Q8_0 -> at % type.headBytes(CacheType.BLOCK) == 0 ? Short.BYTES : 1;
                    };
                    move((head * headBytes + at) * PAGE + position * bytes, row + at, bytes);
                    at += bytes;
                }
            }
        }
    }

    private void transpose(int heads, int keys, int values) {
        for (long head = 0; head < heads; head++) {
            for (int key = 0; key < keys; key++) {
                for (int value = 0; value < values; value++) {
                    move(
                            ((head * keys + key) * values + value) * Float.BYTES,
                            ((head * values + value) * keys + key) * Float.BYTES,
                            Float.BYTES);
                }
            }
        }
    }

    private void move(long inCommon, long inGgml, long bytes) {
        if (inwards) {
            MemorySegment.copy(common, inCommon, ggml, inGgml, bytes);
        } else {
            MemorySegment.copy(ggml, inGgml, common, inCommon, bytes);
        }
    }
}
