package shoal.bridge.library;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;

/** Finds the NUMA nodes on which this process may both compute and keep memory. Only Linux tells. */
public final class NumaNodes {
    private NumaNodes() {}

    /** Empty if the system does not tell. It blocks. */
    public static List<Integer> find(Path root) {
        Path folder = root.resolve("sys/devices/system/node");
        List<Integer> usable = new ArrayList<>();
        try {
            BitSet nodes = SysfsList.allowed(SysfsList.read(folder.resolve("has_memory")), root, "Mems_allowed_list");
            nodes.and(SysfsList.read(folder.resolve("has_cpu")));
            for (int node : nodes.stream().toArray()) {
                BitSet cpus = SysfsList.read(folder.resolve("node" + node + "/cpulist"));
                if (!SysfsList.allowed(cpus, root, "Cpus_allowed_list").isEmpty()) {
                    usable.add(node);
                }
            }
        } catch (IOException | NumberFormatException hidden) {
            return List.of();
        }
        return usable;
    }
}
