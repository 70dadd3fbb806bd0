package shoal.bridge.kernel.ggml;

import com.sun.management.OperatingSystemMXBean;
import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.lang.foreign.ValueLayout;
import java.lang.management.ManagementFactory;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.Path;
import shoal.bridge.library.Windows;

/** Finds the memory that the firmware has reserved for an integrated GPU. The system's total lacks it, and ggml tells only its sum with the shared memory. */
final class ReservedMemory {
    /** A smaller reservation is the desktop's. */
    private static final long LEAST_BYTES = 3L << 30;

    private ReservedMemory() {}

    /** 0 if there is none to speak of, or the system does not tell. @param deviceBytes the total that ggml tells */
    static long of(long deviceBytes) {
        try {
            long bytes = Math.min(
                    deviceBytes, Windows.IS_HERE ? onWindows() : onLinux(Path.of("/sys/class/drm"), deviceBytes));
            return bytes < LEAST_BYTES ? 0 : bytes;
        } catch (IOException | NumberFormatException hidden) {
            return 0;
        }
    }

    /** Only AMD's GPUs get large reservations. The card is known by its total, since a discrete one may stand beside it. */
    static long onLinux(Path cards, long deviceBytes) throws IOException {
        try (DirectoryStream<Path> all = Files.newDirectoryStream(cards, "card[0-9]")) {
            for (Path card : all) {
                long reserved = number(card.resolve("device/mem_info_vram_total"));
                long shared = number(card.resolve("device/mem_info_gtt_total"));
                if (Math.abs(reserved + shared - deviceBytes) < deviceBytes / 50) {
                    return reserved;
                }
            }
        }
        return 0;
    }

    private static long number(Path file) throws IOException {
        return Files.exists(file) ? Long.parseLong(Files.readString(file).strip()) : 0;
    }

    private static long onWindows() throws IOException {
        try (Arena arena = Arena.ofConfined()) {
            MemorySegment kibibytes = arena.allocate(ValueLayout.JAVA_LONG);
            return Windows.kernel32("GetPhysicallyInstalledSystemMemory", kibibytes) == 0
                    ? 0
                    : 1024 * kibibytes.get(ValueLayout.JAVA_LONG, 0)
                            - ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class)
                                    .getTotalMemorySize();
        }
    }
}
