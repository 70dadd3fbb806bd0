package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.ArrayDeque;
import java.util.Iterator;
import shoal.codec.wire.ActivationCodec;
import shoal.codec.wire.ActivationType;

/**
 * Converts activations between their wire form and the F32 rows that kernels take. Memory is used again and again: what comes in and
 * what a stage gives are valid until the next micro-batch; what goes out is given back once it was sent.
 */
final class ActivationBuffers {
    private static final int MAX_FREE = 16;

    private final int inputWidth;
    private final int outputWidth;
    private final ActivationCodec decoder;
    private final ActivationCodec encoder;
    private final ArrayDeque<ByteBuffer> free = new ArrayDeque<>();
    private MemorySegment in = MemorySegment.NULL;
    private MemorySegment out = MemorySegment.NULL;

    /** Takes the values of a row that comes in and of one that goes on. */
    ActivationBuffers(int inputWidth, int outputWidth) {
        this.inputWidth = inputWidth;
        this.outputWidth = outputWidth;
        decoder = new ActivationCodec(inputWidth);
        encoder = new ActivationCodec(outputWidth);
    }

    /** F32 rows to compute on. On the computing thread. */
    MemorySegment decode(ActivationType type, ByteBuffer values, int rows) {
        MemorySegment from = MemorySegment.ofBuffer(values);
        if (type == ActivationType.F32) {
            return from;
        }
        long bytes = (long) Float.BYTES * rows * inputWidth;
        in = atLeast(in, bytes);
        decoder.decode(type, from, rows, in);
        return in.asSlice(0, bytes);
    }

    /** Where a stage writes its F32 output. On the computing thread. */
    MemorySegment output(long bytes) {
        out = atLeast(out, bytes);
        return out.asSlice(0, bytes);
    }

    /** F32 rows as they travel, in a buffer that is to be {@link #giveBack given back}. On the computing thread. */
    ByteBuffer encode(ActivationType type, MemorySegment values, int rows) {
        ByteBuffer buffer = take(rows * type.sizeBytes(outputWidth));
        encoder.encode(type, values, rows, MemorySegment.ofBuffer(buffer));
        return buffer;
    }

    /** A buffer outside the heap with so many bytes. */
    synchronized ByteBuffer take(int bytes) {
        for (Iterator<ByteBuffer> each = free.iterator(); each.hasNext(); ) {
            ByteBuffer known = each.next();
            if (known.capacity() >= bytes) {
                each.remove(); // this very one: buffers are equal when the same is left in them
                return known.clear().limit(bytes);
            }
        }
        free.pollFirst(); // too small for what is sent now
        int size = Integer.highestOneBit(Math.max(1, bytes - 1)) << 1;
        return ByteBuffer.allocateDirect(Math.max(bytes, size))
                .order(ByteOrder.LITTLE_ENDIAN)
                .limit(bytes);
    }

    synchronized void giveBack(ByteBuffer buffer) {
        if (free.size() < MAX_FREE) {
            free.addLast(buffer);
        }
    }

    private static MemorySegment atLeast(MemorySegment known, long bytes) {
        return known.byteSize() >= bytes
                ? known
                : Arena.ofAuto().allocate(Math.max(64, Long.highestOneBit(Math.max(1, bytes - 1)) << 1), 64);
    }
}
