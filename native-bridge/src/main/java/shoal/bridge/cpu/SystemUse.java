package shoal.bridge.cpu;

import java.io.IOException;
import java.nio.file.Path;
import shoal.bridge.library.Windows;

/** What the system tells of the use of its processors and its memory. Its methods block, and are for one thread at a time. */
public interface SystemUse {
    /**
     * @param cores the logical processors that this process may run on, efficiency cores and second hardware threads included
     * @param busyNanos the processor time of all programs on them, since some instant
     * @param spareBytes what a program can still take without evicting what this process has mapped
     * @param takenBytes what all programs have, this one included
     */
    record Reading(int cores, long busyNanos, long totalBytes, long spareBytes, long takenBytes) {}

    Reading read() throws IOException;

    /** @param heldBytes the loaded layers, for a system that cannot tell mapped weights from other cached files */
    default Reading read(long heldBytes) throws IOException {
        return read();
    }

    /** Whether all of a process's processor time is part of {@link Reading#busyNanos}. */
    default boolean counts(long pid) {
        return true;
    }

    /** A process's part of {@link Reading#takenBytes}; 0 if that is not known. */
    default long takenBytes(long pid) {
        return 0;
    }

    static SystemUse here() {
        if (Windows.IS_HERE) {
            return new WindowsUse();
        }
        return System.getProperty("os.name", "").startsWith("Mac") ? new MacUse() : new LinuxUse(Path.of("/"));
    }
}
