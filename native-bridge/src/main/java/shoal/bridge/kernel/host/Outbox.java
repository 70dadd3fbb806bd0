package shoal.bridge.kernel.host;

import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.Arrays;

/** Collects a message to a member of the group, little-endian. Its buffer only grows, so a token allocates none. */
final class Outbox {
    static final ValueLayout.OfFloat FLOAT = ValueLayout.JAVA_FLOAT_UNALIGNED.withOrder(ByteOrder.LITTLE_ENDIAN);

    private ByteBuffer buffer = ByteBuffer.allocate(1 << 16).order(ByteOrder.LITTLE_ENDIAN);
    private MemorySegment segment = MemorySegment.ofArray(buffer.array());
    private int size;

    Outbox clear() {
        size = 0;
        return this;
    }

    int size() {
        return size;
    }

    /** Appends room for so many bytes, and returns where it begins in {@link #array}. */
    int append(long bytes) {
        int at = size;
        size = Math.toIntExact(size + bytes);
        if (size > buffer.capacity()) {
            byte[] larger = Arrays.copyOf(buffer.array(), Math.max(size, 2 * buffer.capacity()));
            buffer = ByteBuffer.wrap(larger).order(ByteOrder.LITTLE_ENDIAN);
            segment = MemorySegment.ofArray(larger);
        }
        return at;
    }

    byte[] array() {
        return buffer.array();
    }

    Outbox putInt(int value) {
        int at = append(Integer.BYTES);
        buffer.putInt(at, value);
        return this;
    }

    Outbox putLong(long value) {
        int at = append(Long.BYTES);
        buffer.putLong(at, value);
        return this;
    }

    void put(float[] values, int from, int count) {
        int at = append((long) Float.BYTES * count);
        MemorySegment.copy(values, from, segment, FLOAT, at, count);
    }

    void put(MemorySegment bytes, long from, long count) {
        int at = append(count);
        MemorySegment.copy(bytes, from, segment, at, count);
    }

    /** Its first bytes. */
    ByteBuffer message(int bytes) {
        return ByteBuffer.wrap(buffer.array(), 0, bytes);
    }

    ByteBuffer message() {
        return message(size);
    }
}
