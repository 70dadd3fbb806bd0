package shoal.bridge.cpu;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;
import shoal.bridge.library.SysfsList;

/** Counts performance cores by sysfs. */
final class LinuxCores {
    /** Cores of one design differ by their clocks, so a performance core needs only this share of the greatest capacity. */
    private static final double FAST = 0.75;

    private LinuxCores() {}

    static int count(Path root) throws IOException {
        Path folder = root.resolve("sys/devices/system/cpu");
        BitSet cpus = SysfsList.allowed(SysfsList.read(folder.resolve("online")), root, "Cpus_allowed_list");
        // Intel's hybrid processors list their performance cores, whereas ARM's differ in capacity.
        Path listed = root.resolve("sys/devices/cpu_core/cpus");
        BitSet performance = Files.exists(listed) ? SysfsList.read(listed) : cpus;
        if (performance.intersects(cpus)) {
            cpus.and(performance);
        }
        var capacityOfCore = new HashMap<String, Integer>();
        for (int cpu = cpus.nextSetBit(0); cpu >= 0; cpu = cpus.nextSetBit(cpu + 1)) {
            Path capacity = folder.resolve("cpu" + cpu + "/cpu_capacity");
            capacityOfCore.put(
                    read(capacity.resolveSibling("topology/thread_siblings_list")),
                    Files.exists(capacity) ? Integer.parseInt(read(capacity)) : 1);
        }
        int greatest = capacityOfCore.values().stream().reduce(0, Math::max);
        return (int) capacityOfCore.values().stream()
                .filter(capacity -> capacity >= FAST * greatest)
                .count();
    }

    private static String read(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.ISO_8859_1).strip();
    }
}
