package shoal.verticles.inferencestage;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/** A snapshot of recurrent state on its way to a spare, outside the heap. Its owner closes it, on any thread. */
final class StateSnapshotBuffer implements AutoCloseable {
    private final Arena arena = Arena.ofShared();
    private final MemorySegment bytes;
    private final int length;
    private long offset;

    /** @param length of the sequence when the snapshot was taken */
    StateSnapshotBuffer(int length, long size) {
        this.length = length;
        bytes = arena.allocate(size, 64);
    }

    int length() {
        return length;
    }

    MemorySegment bytes() {
        return bytes;
    }

    /** The bytes that {@link #next} has handed out. */
    long offset() {
        return offset;
    }

    boolean isThrough() {
        return offset == bytes.byteSize();
    }

    /** The next part to read or write. */
    MemorySegment next(long mostBytes) {
        MemorySegment part = bytes.asSlice(offset, Math.min(mostBytes, bytes.byteSize() - offset));
        offset += part.byteSize();
        return part;
    }

    @Override
    public void close() {
        arena.close();
    }
}
