package shoal.bridge.kernel.ggml;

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
record BlockLayout(byte[] common, byte[] ggml, boolean inwards) {
    private static final int PAGE = CacheShape.PAGE_POSITIONS;

    /** @param length of the sequence whose state it is */
    void convert(StageProgram program, int index, int length) {
        CachePart part = program.cache().part(index);
        if (part.kind() == CachePart.Kind.KEYS_AND_VALUES) {
            keysAndValues(part, program.cache().type());
            return;
        }
        move(0, 0, common.length);
        for (Op any : program.body()) {
            if (any instanceof CacheOp.Recurrence op && op.part() == index) {
                transpose(op.heads(), op.keySize(), op.valueSize());
            } else if (any instanceof CacheOp.Convolve op && op.part() == index) {
                unroll(op.in().width(), length);
            }
        }
    }

    /** ggml has position after position. The common layout has head after head, and each number of a key for all positions in turn. */
    private void keysAndValues(CachePart part, CacheType type) {
        int headBytes = (int) type.headBytes(part.size());
        int rowBytes = part.heads() * headBytes;
        int values = common.length / 2;
        for (int head = 0; head < part.heads(); head++) {
            for (int position = 0; position < PAGE; position++) {
                int row = position * rowBytes + head * headBytes;
                move(values + (head * PAGE + position) * headBytes, values + row, headBytes);
            }
            for (int at = 0; at < headBytes; ) {
                int bytes = switch (type) {
                    case F32 -> Float.BYTES;
                    case F16 -> Short.BYTES;
                    case Q8_0 -> at % type.headBytes(CacheType.BLOCK) == 0 ? Short.BYTES : 1;
                    case INT8 -> throw new IllegalArgumentException("no device keeps an int8 cache");
                };
                spread((head * headBytes + at) * PAGE, head * headBytes + at, rowBytes, PAGE, bytes);
                at += bytes;
            }
        }
    }

    private void transpose(int heads, int keys, int values) {
        for (int head = 0; head < heads; head++) {
            for (int key = 0; key < keys; key++) {
                spread(
                        (head * keys + key) * values * Float.BYTES,
                        (head * values * keys + key) * Float.BYTES,
                        keys * Float.BYTES,
                        values,
                        Float.BYTES);
            }
        }
    }

    /** The common layout is a ring of rows. ggml has each channel's values together, the oldest first. */
    private void unroll(int width, int length) {
        int kept = common.length / Float.BYTES / width;
        for (int age = 0; age < kept; age++) {
            spread(
                    (length + age) % kept * width * Float.BYTES,
                    age * Float.BYTES,
                    kept * Float.BYTES,
                    width,
                    Float.BYTES);
        }
    }

    /** So many numbers follow each other in the common layout, and are a stride apart in ggml's. */
    private void spread(int inCommon, int inGgml, int stride, int count, int bytes) {
        byte[] from = inwards ? common : ggml;
        byte[] to = inwards ? ggml : common;
        int fromStep = inwards ? bytes : stride;
        int toStep = inwards ? stride : bytes;
        int source = inwards ? inCommon : inGgml;
        int target = inwards ? inGgml : inCommon;
        for (int i = 0; i < count; i++, source += fromStep, target += toStep) {
            to[target] = from[source];
            if (bytes > 1) {
                to[target + 1] = from[source + 1];
            }
            if (bytes > 2) {
                to[target + 2] = from[source + 2];
                to[target + 3] = from[source + 3];
            }
        }
    }

    private void move(int inCommon, int inGgml, int bytes) {
        if (inwards) {
            System.arraycopy(common, inCommon, ggml, inGgml, bytes);
        } else {
            System.arraycopy(ggml, inGgml, common, inCommon, bytes);
        }
    }
}
