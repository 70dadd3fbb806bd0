package shoal.engine.expert;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import shoal.codec.base.ByteRange;

/** The memory of one expert: one part for each of its ranges in the file. */
public final class ExpertBuffer {
    /** Direct reads begin and end at multiples of this, in the file and in memory. */
    static final int BLOCK = 4096;

    /** Gate, up and down; a file can fuse the first two, but nothing forbids it to hold all four. */
    private static final int MOST_PARTS = 4;

    private final MemorySegment[] windows;
    private final MemorySegment[] parts;

    /** @param slot of {@link #slotBytes}, and aligned to {@link #BLOCK} */
    ExpertBuffer(MemorySegment slot, List<ByteRange> ranges) {
        windows = new MemorySegment[ranges.size()];
        parts = new MemorySegment[windows.length];
        long at = 0;
        for (int i = 0; i < windows.length; i++) {
            long size = ranges.get(i).size();
            windows[i] = slot.asSlice(at, wholeBlocks(size) + BLOCK);
            parts[i] = windows[i].asSlice(0, size);
            at += windows[i].byteSize();
        }
    }

    /** A buffer outside of any cache. */
    public static ExpertBuffer allocate(List<ByteRange> ranges, Arena arena) {
        return new ExpertBuffer(
                arena.allocate(
                        slotBytes(ranges.stream().mapToLong(ByteRange::size).sum()), BLOCK),
                ranges);
    }

    static long slotBytes(long expertBytes) {
        return wholeBlocks(expertBytes) + 2L * MOST_PARTS * BLOCK;
    }

    private static long wholeBlocks(long bytes) {
        return Math.ceilDiv(bytes, BLOCK) * BLOCK;
    }

    public int partCount() {
        return parts.length;
    }

    public MemorySegment part(int index) {
        return parts[index];
    }

    /** Moves a part to where a direct read puts it, and returns the whole blocks around it. */
    MemorySegment blocksAround(int index, long fileOffset) {
        long lead = fileOffset % BLOCK;
        parts[index] = windows[index].asSlice(lead, parts[index].byteSize());
        return windows[index].asSlice(0, wholeBlocks(lead + parts[index].byteSize()));
    }
}
