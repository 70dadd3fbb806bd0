package shoal.bridge.kernel.ffm;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/** One thread's scratch space. It only grows, and is freed with the thread. */
final class Scratch {
    private MemorySegment room = MemorySegment.NULL;
    private int mostColumns;

    /** At least so many bytes outside the heap, aligned to 64. */
    MemorySegment room(long bytes) {
        if (room.byteSize() < bytes) {
            room = Arena.ofAuto().allocate(bytes + bytes / 4, 64); // A context grows with each token.
        }
        return room;
    }

    /** Room for multiplying rows of so many columns. */
    MemorySegment forRows(int columns, KernelSymbols symbols) {
        if (columns > mostColumns) {
            room(symbols.scratchBytes(columns));
            mostColumns = columns;
        }
        return room;
    }
}
