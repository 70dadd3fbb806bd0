package shoal.bridge.library;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;

/** Memory that has a size and no content. Making it is a restricted call, and only this module has native access. */
public final class UnreadableMemory {
    private UnreadableMemory() {}

    /** Its arena is closed, so that reading it throws. */
    public static MemorySegment ofSize(long bytes) {
        try (Arena arena = Arena.ofConfined()) {
            return MemorySegment.NULL.reinterpret(bytes, arena, null);
        }
    }
}
