package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.condition.DisabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The layouts in which ggml is installed. */
class GgmlFilesTest {
    @ParameterizedTest
    @CsvSource({
        "lib, lib/libggml-base.so.0 lib/libggml.so.0 lib/ggml/backends0/libggml-cpu-zen4.so lib/ggml/backends0/libggml-vulkan.so, cpu vulkan",
        "., lib/libggml-base.0.dylib libexec/libggml-cpu-apple_m2_m3.so libexec/libggml-metal.so libexec/libggml-blas.so, cpu metal",
        "bin/ollama, bin/ollama lib/ollama/libggml-base.so lib/ollama/libggml-cpu-x64.so lib/ollama/cuda_v12/libggml-cuda.so, cpu cuda",
        "lib, lib/libggml-base.so.1 lib/libggml-cpu.so.1 lib/libggml-cuda.so.0 lib/ggml/backends0/libggml-hip.so lib/ggml/backends1/libggml-vulkan.so, cpu vulkan",
        "., lib/libggml-base.1.dylib lib/libggml-metal.1.dylib libexec/libggml-cpu-armv8.2_1.so, cpu metal",
        "lib, lib/libggml-base.so.0 lib/ggml/libggml-cpu-zen4.so lib/ggml/libggml-cuda.so, cpu cuda",
        "lib, lib/libggml-base.so.0 lib/ggml/backends/libggml-cpu.so lib/ggml/backends/libggml-vulkan.so, cpu vulkan",
        "ggml-base.dll, ggml-base.dll ggml-cpu-haswell.dll ggml-rpc.dll ggml-vulkan.dll, cpu vulkan"
    })
    void findsTheBackEnds(String named, String files, String backends, @TempDir Path directory) throws IOException {
        Path root = directory.resolve("my programs");
        for (String file : files.split(" ")) {
            Files.createDirectories(root.resolve(file).getParent());
            Files.createFile(root.resolve(file));
        }
        GgmlFiles found = GgmlFiles.find(Map.of(GgmlFiles.VARIABLE, "\"" + root.resolve(named) + "\" "))
                .getFirst();
        assertEquals(backends, String.join(" ", found.backends().keySet()));
        assertEquals(
                List.of(),
                GgmlFiles.find(
                        Map.of(GgmlFiles.VARIABLE, directory.resolve("absent").toString())));
    }

    /** Each line opens one place of an installation to all accounts, and names the back ends that are still taken. */
    @ParameterizedTest
    @CsvSource({
        "bin, rwxr-xr-x, cpu vulkan",
        "., rwxrwxrwx, ''",
        "lib, rwxrwxrwx, ''",
        "lib/libggml-base.so, rw-rw-rw-, ''",
        "libexec, rwxrwxrwx, cpu",
        "libexec/libggml-vulkan.so, rw-rw-rw-, cpu"
    })
    @DisabledOnOs(OS.WINDOWS)
    void passesOverWhatOthersCanWriteUnlessItIsNamed(String place, String mode, String taken, @TempDir Path directory)
            throws IOException {
        Path root = directory.toRealPath().resolve("prefix");
        for (String file :
                List.of("bin/llama-server", "lib/libggml-base.so", "lib/libggml-cpu.so", "libexec/libggml-vulkan.so")) {
            Files.createDirectories(root.resolve(file).getParent());
            Files.createFile(root.resolve(file));
        }
        Files.setPosixFilePermissions(root.resolve(place), PosixFilePermissions.fromString(mode));
        Map<String, String> environment = Map.of("PATH", root.resolve("bin").toString());

        assertEquals(
                taken,
                GgmlFiles.find(environment).stream()
                        .filter(files -> files.base().startsWith(root))
                        .map(files -> String.join(" ", files.backends().keySet()))
                        .collect(Collectors.joining()));
        assertEquals(
                Set.of("cpu", "vulkan"),
                GgmlFiles.find(Map.of(GgmlFiles.VARIABLE, root.toString()))
                        .getFirst()
                        .backends()
                        .keySet());
    }
}
