package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class GpuHardwareTest {
    /** Each file is a path, and may have its text behind an equals sign. */
    @ParameterizedTest
    @CsvSource({
        "Mac OS X, aarch64, none, Apple GPU",
        "Mac OS X, x86_64, none, ''",
        "Windows 11, amd64, System32/vulkan-1.dll System32/ze_loader.dll System32/nvapi64.dll, NVIDIA GPU",
        "Windows 11, amd64, System32/vulkan-1.dll, ''",
        "Linux, amd64, dev/dri/renderD128 sys/class/drm/renderD128/device/vendor=0x1002, AMD GPU",
        "Linux, amd64, dev/dri/renderD128 sys/class/drm/renderD128/device/vendor=0x1af4, ''",
        "Linux, amd64, dev/dri/renderD128, ''",
        "Linux, amd64, dev/nvidiactl, NVIDIA GPU",
        "Linux, amd64, usr/lib/wsl/lib/libcuda.so.1, NVIDIA GPU",
        "Linux, amd64, sys/class/drm/renderD128/device/vendor=0x10de, ''"
    })
    void noticesAGpuThatThisMachineCanReach(
            String system, String processor, String files, String gpu, @TempDir Path root) throws IOException {
        for (String each : files.split(" ", -1)) {
            Path file = root.resolve(each.replaceFirst("=.*", ""));
            Files.createDirectories(file.getParent());
            Files.writeString(file, each.replaceFirst(".*=", "") + "\n");
        }
        assertEquals(gpu, GpuHardware.find(system, processor, root).orElse(""));
    }
}
