package shoal.engine.expert;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.ArrayDeque;
import org.jspecify.annotations.Nullable;
import shoal.bridge.library.UntouchedMemory;
import shoal.core.expert.ExpertLru;

/** The slots for experts of one size, and which expert gives up its slot next. Used under the cache's lock. */
final class SlotPool {
    final long expertBytes;
    /** How many of its slots may be used now. */
    int slots;

    private final int capacity;
    final ExpertLru lru;
    private final ArrayDeque<MemorySegment> free = new ArrayDeque<>();

    SlotPool(long expertBytes, int slots, Arena arena) {
        this.expertBytes = expertBytes;
        this.slots = slots;
        capacity = slots;
        lru = new ExpertLru(slots);
        long slotBytes = ExpertBuffer.slotBytes(expertBytes);
        MemorySegment all = UntouchedMemory.allocate(slotBytes * slots, arena);
        for (int i = 0; i < slots; i++) {
            free.add(all.asSlice(i * slotBytes, slotBytes));
        }
    }

    @Nullable MemorySegment take() {
        return used() < slots ? free.poll() : null;
    }

    void giveBack(MemorySegment slot) {
        free.addFirst(slot);
    }

    void allow(int count) {
        slots = Math.min(count, capacity);
    }

    /** Takes a slot back, and returns its memory to the system. */
    void discard(MemorySegment slot) {
        UntouchedMemory.discard(slot);
        free.addLast(slot);
    }

    int used() {
        return capacity - free.size();
    }

    long usedBytes() {
        return used() * expertBytes;
    }
}
