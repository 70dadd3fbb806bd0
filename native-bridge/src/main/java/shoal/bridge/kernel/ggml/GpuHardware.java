package shoal.bridge.kernel.ggml;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;

/** Notices a GPU by its driver's files, and so loads no code. */
public final class GpuHardware {
    private record Vendor(String name, String pciId, String windowsDriver) {}

    /** Of several GPUs, the first one's vendor is named. Servers and virtual machines have displays of other vendors. */
    private static final List<Vendor> VENDORS = List.of(
            new Vendor("NVIDIA", "0x10de", "nvapi64.dll"),
            new Vendor("AMD", "0x1002", "atiadlxx.dll"),
            new Vendor("Intel", "0x8086", "ze_loader.dll"));

    private GpuHardware() {}

    /** Such as {@code NVIDIA GPU}. */
    public static Optional<String> find(Map<String, String> environment) {
        String system = System.getProperty("os.name");
        return find(
                system,
                System.getProperty("os.arch"),
                Path.of(system.startsWith("Windows") ? environment.getOrDefault("SystemRoot", "C:/Windows") : "/"));
    }

    static Optional<String> find(String system, String processor, Path root) {
        if (system.startsWith("Mac")) { // ggml is tuned for the GPUs of Apple silicon alone.
            return Optional.of("Apple GPU").filter(_ -> processor.equals("aarch64"));
        }
        boolean isWindows = system.startsWith("Windows");
        return VENDORS.stream()
                .filter(vendor -> isWindows
                        ? Stream.of("vulkan-1.dll", vendor.windowsDriver)
                                .allMatch(file -> Files.exists(root.resolve("System32", file)))
                        : renderNodeVendors(root).anyMatch(vendor.pciId::equals)
                                || (vendor.name.equals("NVIDIA") && hasCuda(root)))
                .map(vendor -> vendor.name + " GPU")
                .findFirst();
    }

    /** Whether Linux has NVIDIA's own driver; nouveau has no CUDA. Servers, containers and WSL have it without a render node. */
    static boolean hasCuda(Path root) {
        return Stream.of("dev/nvidiactl", "usr/lib/wsl/lib/libcuda.so.1")
                .anyMatch(file -> Files.exists(root.resolve(file)));
    }

    /** A container sees its host's devices in /sys, and only its own in /dev. */
    private static Stream<String> renderNodeVendors(Path root) {
        return Stream.ofNullable(root.resolve("dev/dri").toFile().list())
                .flatMap(Stream::of)
                .filter(node -> node.startsWith("renderD"))
                .map(node -> {
                    try {
                        return Files.readString(root.resolve("sys/class/drm", node, "device/vendor"))
                                .strip();
                    } catch (IOException noPciDevice) {
                        return "";
                    }
                });
    }
}
