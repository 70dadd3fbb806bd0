package shoal.bridge.cpu;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.util.TreeMap;
import shoal.bridge.library.Windows;

/** Counts performance cores by kernel32. */
final class WindowsCores {
    private static final int RELATION_PROCESSOR_CORE = 0;

    // Offsets in a SYSTEM_LOGICAL_PROCESSOR_INFORMATION_EX that describes a core.
    private static final int SIZE = 4;
    private static final int EFFICIENCY_CLASS = 9;
    private static final int MASK = 32;

    /** Room for 1,024 cores. */
    private static final int BUFFER_BYTES = 48 * 1024;

    private WindowsCores() {}

    static int count() throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment cores = arena.allocate(BUFFER_BYTES, Long.BYTES);
            MemorySegment length = arena.allocateFrom(ValueLayout.JAVA_INT, BUFFER_BYTES);
            MemorySegment own = arena.allocate(ValueLayout.JAVA_LONG);
            MemorySegment all = arena.allocate(ValueLayout.JAVA_LONG);
            if (Windows.kernel32("GetLogicalProcessorInformationEx", RELATION_PROCESSOR_CORE, cores, length) == 0
                    || Windows.kernel32("GetProcessAffinityMask", Windows.currentProcess(), own, all) == 0) {
                return 0;
            }
            return count(
                    cores.asByteBuffer().limit(length.get(ValueLayout.JAVA_INT, 0)), own.get(ValueLayout.JAVA_LONG, 0));
        }
    }

    /** @param affinity a bit for each processor; 0 if the process spans several groups of 64 */
    static int count(ByteBuffer cores, long affinity) {
        cores.order(ByteOrder.LITTLE_ENDIAN);
        var coresOfClass = new TreeMap<Integer, Integer>(); // The highest class is the fastest.
        for (int at = 0; at < cores.limit(); at += cores.getInt(at + SIZE)) {
            if (affinity == 0 || (cores.getLong(at + MASK) & affinity) != 0) {
                coresOfClass.merge(Byte.toUnsignedInt(cores.get(at + EFFICIENCY_CLASS)), 1, Integer::sum);
            }
        }
        return coresOfClass.isEmpty() ? 0 : coresOfClass.lastEntry().getValue();
    }
}
