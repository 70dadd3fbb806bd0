package shoal.verticles.power;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.stream.Stream;
import shoal.bridge.library.NativeLibrary;
import shoal.bridge.library.ProgramOutput;
import shoal.bridge.library.WindowsPower;

/** Asks the system whether the machine runs on its battery. It blocks, and keeps an answer for some seconds. */
public final class Battery {
    private static final long FRESH_NANOS = Duration.ofSeconds(5).toNanos();

    private long askedNanos = System.nanoTime() - FRESH_NANOS;
    private boolean discharges;

    /** False where the system does not tell. */
    public synchronized boolean isDischarging() {
        if (System.nanoTime() - askedNanos >= FRESH_NANOS) {
            askedNanos = System.nanoTime();
            try {
                String system = NativeLibrary.platform();
                discharges = system.startsWith("windows")
                        ? WindowsPower.isOnBattery()
                        : system.startsWith("macos")
                                ? ProgramOutput.of("/usr/bin/pmset", "-g", "ps").contains("'Battery Power'")
                                : onLinux(Path.of("/sys/class/power_supply"));
            } catch (IOException | UncheckedIOException unknown) {
                discharges = false;
            }
        }
        return discharges;
    }

    /** A mouse's battery has the scope Device. A laptop's may discharge on mains too, down to a charging limit. */
    static boolean onLinux(Path supplies) throws IOException {
        try (Stream<Path> listed = Files.list(supplies)) {
            List<Path> all =
                    listed.filter(each -> !read(each, "scope").equals("Device")).toList();
            return all.stream()
                            .anyMatch(each -> read(each, "type").equals("Battery")
                                    && read(each, "status").equals("Discharging"))
                    && all.stream()
                            .noneMatch(each -> !read(each, "type").equals("Battery")
                                    && read(each, "online").matches("[12]"));
        }
    }

    private static String read(Path supply, String attribute) {
        try {
            return Files.readString(supply.resolve(attribute)).strip();
        } catch (IOException absent) {
            return "";
        }
    }
}
