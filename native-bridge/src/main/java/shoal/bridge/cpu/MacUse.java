package shoal.bridge.cpu;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.management.ManagementFactory;

/** Reads the load that the JDK has from host_statistics, and the kernel's own verdict on its memory. */
final class MacUse implements SystemUse {
    /** The level at which Activity Monitor's graph turns yellow. */
    private static final int WARNING = 2;

    private long readNanos = System.nanoTime();
    private long busyNanos;

    @Override
    public Reading read() throws IOException {
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        long now = System.nanoTime();
        // The load is that since the last call.
        busyNanos += (long) (Math.max(0, system.getCpuLoad()) * system.getAvailableProcessors() * (now - readNanos));
        readNanos = now;
        long total = system.getTotalMemorySize();
        long free = total / 100 * MacCores.number(MacCores::sysctl, "kern.memorystatus_level");
        boolean warns = MacCores.number(MacCores::sysctl, "kern.memorystatus_vm_pressure_level") >= WARNING;
        return new Reading(Cores.count(), busyNanos, total, warns ? 0 : free == 0 ? total : free, total - free);
    }
}
