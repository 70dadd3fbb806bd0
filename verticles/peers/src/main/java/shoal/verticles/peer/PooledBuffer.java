package shoal.verticles.peer;

import io.netty.buffer.ByteBuf;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.buffer.UnpooledByteBufAllocator;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * A reference-counted buffer outside the heap, which returns to its pool when each holder that retained it has released it. For any
 * thread. What reads it must have ended before.
 *
 * <p>What holds bulk is kept for the next caller that asks for as much. Netty's pool gives large memory back to the system whenever none of
 * it is in use, and new memory is zeroed: with frames that come and go at once every byte was written twice.
 */
public final class PooledBuffer {
    /** Below this Netty's pool does what is needed. */
    private static final int LEAST_KEPT_BYTES = 32 * 1024;

    /** This much unused memory is kept, of all sizes together. */
    private static final long MAX_IDLE_BYTES = 64L << 20;

    /** Beyond a power of two: a frame has a head beside its blocks, which is not to double its memory. */
    private static final int HEAD_BYTES = 1024;

    /** By the logarithm of their size without a head; guarded by itself, as is {@link #idleBytes}. */
    private static final ArrayDeque<ByteBuf>[] IDLE = shelves();

    private static long idleBytes;

    private final ByteBuf memory;
    private final int size;
    private final AtomicInteger holders = new AtomicInteger(1);

    private PooledBuffer(ByteBuf memory, int size) {
        this.memory = memory;
        this.size = size;
    }

    @SuppressWarnings({"unchecked", "rawtypes"})
    private static ArrayDeque<ByteBuf>[] shelves() {
        var shelves = new ArrayDeque[Integer.SIZE];
        for (int i = 0; i < shelves.length; i++) {
            shelves[i] = new ArrayDeque<ByteBuf>();
        }
        return shelves;
    }

    /** Lends size bytes, retained once. What they hold is chance. */
    public static PooledBuffer of(int size) {
        if (size < LEAST_KEPT_BYTES || size > 1 << 30) {
            return new PooledBuffer(PooledByteBufAllocator.DEFAULT.directBuffer(size, size), size);
        }
        int shelf = Integer.SIZE - Integer.numberOfLeadingZeros(size - HEAD_BYTES - 1);
        synchronized (IDLE) {
            ByteBuf kept = IDLE[shelf].pollLast(); // whose bytes are in the processor's caches
            if (kept != null) {
                idleBytes -= kept.capacity();
                return new PooledBuffer(kept, size);
            }
        }
        int bytes = (1 << shelf) + HEAD_BYTES;
        return new PooledBuffer(UnpooledByteBufAllocator.DEFAULT.directBuffer(bytes, bytes), size);
    }

    /** A view of all its bytes. */
    public ByteBuffer bytes() {
        return memory.nioBuffer(0, size);
    }

    public PooledBuffer retain() {
        if (holders.getAndIncrement() <= 0) {
            throw new IllegalStateException("memory is retained that has gone back already");
        }
        return this;
    }

    public void release() {
        int left = holders.decrementAndGet();
        if (left < 0) {
            throw new IllegalStateException("memory is released that has gone back already");
        }
        if (left == 0 && !keep()) {
            memory.release();
        }
    }

    private boolean keep() {
        int bytes = memory.capacity();
        if (size < LEAST_KEPT_BYTES || size > 1 << 30) {
            return false;
        }
        synchronized (IDLE) {
            if (idleBytes + bytes > MAX_IDLE_BYTES) {
                return false;
            }
            idleBytes += bytes;
            IDLE[Integer.numberOfTrailingZeros(bytes - HEAD_BYTES)].addLast(memory);
            return true;
        }
    }
}
