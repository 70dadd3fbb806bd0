package shoal.bridge.cpu;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.management.ManagementFactory;
import shoal.bridge.library.Windows;

/** Reads GetSystemTimes, and the available memory that the JDK has from GlobalMemoryStatusEx. Mapped weights are no part of that. */
final class WindowsUse implements SystemUse {
    private static final long UNIT_NANOS = 100;

    @Override
    public Reading read() throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment idle = arena.allocate(ValueLayout.JAVA_LONG);
            MemorySegment kernel = arena.allocate(ValueLayout.JAVA_LONG);
            MemorySegment user = arena.allocate(ValueLayout.JAVA_LONG);
            if (Windows.kernel32("GetSystemTimes", idle, kernel, user) == 0) {
                throw new IOException("GetSystemTimes fails");
            }
            // The kernel's time includes the idle time.
            long busy = user.get(ValueLayout.JAVA_LONG, 0)
                    + kernel.get(ValueLayout.JAVA_LONG, 0)
                    - idle.get(ValueLayout.JAVA_LONG, 0);
            var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
            long total = system.getTotalMemorySize();
            long free = system.getFreeMemorySize();
            return new Reading(system.getAvailableProcessors(), busy * UNIT_NANOS, total, free, total - free);
        }
    }
}
