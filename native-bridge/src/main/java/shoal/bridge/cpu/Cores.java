package shoal.bridge.cpu;

import java.io.IOException;
import java.nio.file.Path;
import shoal.bridge.library.NativeAccess;

/**
 * Counts the physical performance cores that this process may use. Every operation waits for its slowest thread, so a thread on an
 * efficiency core or on a core's second hardware thread tends to cost more than it adds.
 */
public final class Cores {
    /**
     * So many processors are used whatever they are. A small rented machine often shows the two hardware threads of one core, and a
     * thin laptop has two performance cores. One or two threads cannot keep the memory busy.
     */
    private static final int FLOOR = 4;

    private static final int COUNT = count(Runtime.getRuntime().availableProcessors(), Cores::askTheSystem);

    interface Topology {
        /** Returns 0 if the system does not tell. */
        int performanceCores() throws IOException;
    }

    private Cores() {}

    /** The default number of computing threads. */
    public static int count() {
        return COUNT;
    }

    /** @param processors the JVM's count, which heeds the affinity and a container's quota */
    static int count(int processors, Topology topology) {
        try {
            int cores = processors <= FLOOR ? 0 : topology.performanceCores();
            return cores == 0 ? processors : Math.clamp(cores, FLOOR, processors);
        } catch (IOException | NumberFormatException hidden) { // Sandboxes hide or imitate /sys.
            return processors;
        }
    }

    static int askTheSystem() throws IOException {
        String system = System.getProperty("os.name", "");
        if (system.startsWith("Mac")) {
            return NativeAccess.isAllowed() ? MacCores.count() : 0;
        }
        if (system.startsWith("Windows")) {
            return NativeAccess.isAllowed() ? WindowsCores.count() : 0;
        }
        return LinuxCores.count(Path.of("/"));
    }
}
