package shoal.bridge.kernel.ggml;

import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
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

    @ParameterizedTest
    @CsvSource({
        "Windows 11, '', winget install",
        "Mac OS X, '', brew install",
        "Linux, 12.11, brew install",
        "Linux, trixie/sid, brew install",
        "Linux, 13.2, -t trixie-backports",
        "Linux, forky/sid, apt install libggml0",
        "Linux, 14.0, apt install libggml0"
    })
    void namesTheCommandOfEachSystem(String system, String debian, String command) {
        String remedy = GgmlFiles.remedy(system, debian);
        assertTrue(remedy.contains(command), remedy);
    }
}
