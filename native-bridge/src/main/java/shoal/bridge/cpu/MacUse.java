package shoal.bridge.cpu;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.foreign.ValueLayout;
import java.lang.management.ManagementFactory;

/** Reads the load that the JDK has from host_statistics, and the kernel's own verdict on its memory. */
final class MacUse implements SystemUse {
    /** The level at which Activity Monitor's graph turns yellow. */
    private static final int WARNING = 2;

    private long readNanos = System.nanoTime();
    private long busyNanos;

    @Override
    public Reading read() throws IOException {
        return read(0);
    }

    @Override
    public Reading read(long heldBytes) throws IOException {
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        long now = System.nanoTime();
        // The load is that since the last call.
        busyNanos += (long) (Math.max(0, system.getCpuLoad()) * system.getAvailableProcessors() * (now - readNanos));
        readNanos = now;
        return reading(
                MacCores::sysctl, system.getAvailableProcessors(), busyNanos, system.getTotalMemorySize(), heldBytes);
    }

    /** Programs have the anonymous and the compressed pages. kern.memorystatus_level would not do, since it counts active pages as free. */
    static Reading reading(MacCores.Sysctl sysctl, int processors, long busyNanos, long totalBytes, long heldBytes)
            throws IOException {
        long taken = heldBytes
                + (long) MacCores.number(sysctl, "vm.page_pageable_internal_count")
                        * MacCores.number(sysctl, "hw.pagesize")
                + sysctl.read("vm.compressor_bytes_used").get(ValueLayout.JAVA_LONG_UNALIGNED, 0);
        boolean warns = MacCores.number(sysctl, "kern.memorystatus_vm_pressure_level") >= WARNING;
        return new Reading(processors, busyNanos, totalBytes, warns ? 0 : totalBytes - taken, taken);
    }
}
