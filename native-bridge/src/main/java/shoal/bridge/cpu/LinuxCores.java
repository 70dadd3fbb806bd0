package shoal.bridge.cpu;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HashMap;

/** Counts performance cores by sysfs. */
final class LinuxCores {
    private static final String AFFINITY = "Cpus_allowed_list:";

    /** Cores of one design differ by their clocks, so a performance core needs only this share of the greatest capacity. */
    private static final double FAST = 0.75;

    private LinuxCores() {}

    static int count(Path root) throws IOException {
        Path folder = root.resolve("sys/devices/system/cpu");
        BitSet cpus = parseList(read(folder.resolve("online")));
        for (String line : read(root.resolve("proc/self/status")).split("\n", -1)) {
            if (line.startsWith(AFFINITY)) {
                cpus.and(parseList(line.substring(AFFINITY.length())));
            }
        }
        // Intel's hybrid processors list their performance cores, whereas ARM's differ in capacity.
        Path listed = root.resolve("sys/devices/cpu_core/cpus");
        BitSet performance = Files.exists(listed) ? parseList(read(listed)) : cpus;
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

    /** @param list such as {@code 0-3,8} */
    static BitSet parseList(String list) {
        var cpus = new BitSet();
        for (String range : list.strip().split(",", -1)) {
            String[] ends = range.split("-", -1);
            for (int cpu = Short.parseShort(ends[0]); cpu <= Short.parseShort(ends[ends.length - 1]); cpu++) {
                cpus.set(cpu);
            }
        }
        return cpus;
    }

    private static String read(Path file) throws IOException {
        return Files.readString(file, StandardCharsets.ISO_8859_1).strip();
    }
}
